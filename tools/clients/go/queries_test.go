package assize

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestAScanGoesOnAtItsCursorUntilItsLimit(t *testing.T) {
	steps := [][2]string{
		{`{"domain":"d","scan":{"index":"i","limit":3}}`, `{"entities":[{"entity":"b"},{"entity":"a"}],"next":"x"}`},
		{`{"domain":"d","scan":{"index":"i","limit":1,"from":"x"}}`, `{"entities":[{"entity":"c"}],"next":"y"}`},
		{`{"consistency":"local","domain":"d","event":1}`, `{"response":7}`},
	}
	client := newReplica(t, func(w http.ResponseWriter, r *http.Request, n int, _ []Prepared) {
		body, _ := io.ReadAll(r.Body)
		equal(t, string(body), steps[n][0])
		fmt.Fprint(w, steps[n][1])
	}).connect(t)
	var names string
	for entity, err := range client.Scan(t.Context(), "d", Range{Index: "i", Limit: 3}) {
		matches(t, err, nil)
		names += entity.Name
	}
	response, err := client.Query(t.Context(), JSON("d", 1), Local)
	matches(t, err, nil)
	equal(t, names+response.String(), "bac7")
}

func TestAQueryThatMayHaveRunIsNotSentAgain(t *testing.T) {
	for _, hangsUp := range []bool{true, false} {
		client := newReplica(t, func(w http.ResponseWriter, _ *http.Request, n int, _ []Prepared) {
			if n == 2 && hangsUp {
				time.Sleep(queryStopsNobodyWithin)
			}
			// A crash at once is no fault of the query.
			if n == 0 || n == 2 && hangsUp {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader([]int{0, 503, 504, 200}[n])
			fmt.Fprint(w, `{"response":7}`)
		}).connect(t)
		_, err := client.Query(t.Context(), JSON("d", 1), Linearizable)
		equal(t, strings.Contains(fmt.Sprint(err), "query_lost"), true)
		response, _ := client.Query(t.Context(), JSON("d", 1), Linearizable)
		equal(t, response.String(), "7")
	}
}
