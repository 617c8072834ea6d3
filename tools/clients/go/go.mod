module assize.example/assize

go 1.24
