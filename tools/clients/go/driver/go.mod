module assize.example/driver

go 1.24

require assize.example/assize v0.0.0

replace assize.example/assize => ../
