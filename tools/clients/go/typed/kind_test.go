package typed

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"assize.example/assize"
)

func TestAKindScansItsIndexAndDecodesTheStates(t *testing.T) {
	const want = `{"domain":"books","scan":{"index":"journal","kind":"transfer","until":["2026-12-31"]}}`
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.URL.Path != "/v1/whoami" && string(body) != want {
			t.Errorf("the request to %s is %s, want %s", r.URL.Path, body, want)
		}
		w.Header().Set("Assize-Cluster", "c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1")
		w.Header().Set("Assize-Time", "2001-02-03T04:05:06.000000007Z")
		fmt.Fprint(w, `{"entities":[{"entity":"transfer:1","state":{"amount":5}}]}`)
	}))
	defer replica.Close()
	client, err := assize.New([]string{replica.URL}, assize.WithoutDiscovery())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	transfers := Kind[int, struct{ Amount int }]{Domain: "books", Kind: "transfer"}
	var found string
	for entity, err := range transfers.Scan(t.Context(), client, assize.Range{Index: "journal", Until: []any{"2026-12-31"}}) {
		found += fmt.Sprint(entity, err)
	}
	if found != "{transfer:1 {5}} <nil>" {
		t.Errorf("the scan gave %s", found)
	}
}
