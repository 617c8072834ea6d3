package assize

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"
)

func TestGet(t *testing.T) {
	const name = `account:a/"b"?😀`
	client := newReplica(t, func(w http.ResponseWriter, r *http.Request, n int, _ []Prepared) {
		equal(t, r.RequestURI, "/v1/entities/bank/account:a%2F%22b%22%3F%F0%9F%98%80")
		w.WriteHeader([]int{503, 200, 404, 404}[n])
		fmt.Fprint(w, []string{"", `{"state":{"balance":1}}`, `{"type":"` + problemPrefix + `no-such-entity","title":"No"}`, "<html>"}[n])
	}).connect(t)
	entity, err := client.Get(t.Context(), "bank", name)
	matches(t, err, nil)
	equal(t, entity.State.String(), `{"balance":1}`)
	_, err = client.Get(t.Context(), "bank", name)
	matches(t, err, ErrNotFound)
	_, err = client.Get(t.Context(), "bank", name)
	equal(t, err != nil && !errors.Is(err, ErrNotFound), true)
}

func TestListGoesOnAfterAFailover(t *testing.T) {
	client := newReplica(t, func(w http.ResponseWriter, r *http.Request, n int, _ []Prepared) {
		equal(t, r.URL.RawQuery, []string{"", "from=x&", "from=x&", "from=y&"}[n]+"kind=account")
		w.WriteHeader([]int{200, 503, 200, 200}[n])
		fmt.Fprint(w, []string{
			`{"entities":[{"entity":"a"}],"next":"x"}`, "",
			`{"entities":[],"next":"y"}`, `{"entities":[{"entity":"b"}],"next":null}`,
		}[n])
	}).connect(t)
	var names string
	for entity, err := range client.List(t.Context(), "bank", Kind("account")) {
		matches(t, err, nil)
		names += entity.Name
	}
	equal(t, names, "ab")
}

func TestTheStreamResumesAfterACutAtAnyByte(t *testing.T) {
	parts := []struct{ text, position string }{
		{": idle\nid: 10\n\n", "10"},
		{"id: 11.0.0\ndata: {\"position\":\"11.0.0\",\"status\":\"applied\"}\n\n", "11.0.0"},
		{"id: 12.0.0\ndata: {\"position\":\"12.0.0\",\"status\":\"duplicate\"}\n\n", "12.0.0"},
		{"id: 13.0.0\ndata: {\"position\":\"13.0.0\",\"status\":\"rejected\"}\n\n", "13.0.0"},
	}
	rest := map[string]string{}
	var text string
	for i := len(parts) - 1; i >= 0; i-- {
		rest[parts[i].position], text = text, parts[i].text+text
	}
	client := newReplica(t, func(w http.ResponseWriter, r *http.Request, n int, _ []Prepared) {
		from := r.URL.Query().Get("from")
		if cut := n / 2; n%2 == 0 {
			fmt.Fprint(w, text[:cut])
		} else if from == "now" && cut < len(parts[0].text) {
			fmt.Fprint(w, text)
		} else if rest[from] == "" {
			http.Error(w, "", http.StatusBadRequest)
		} else {
			fmt.Fprint(w, rest[from])
		}
	}).connect(t)
	for cut := range len(text) {
		var cursors []Cursor
		for outcome, err := range client.Outcomes(t.Context(), Now) {
			if err != nil {
				t.Fatalf("cut at %d: %v", cut, err)
			}
			if cursors = append(cursors, outcome.Cursor); len(cursors) == 2 {
				break
			}
		}
		equal(t, fmt.Sprint(cursors), fmt.Sprintf("[%s/11.0.0 %[1]s/13.0.0]", testCluster))
	}
}

func streamError(t *testing.T, client *Client, after Cursor) error {
	for _, err := range client.Outcomes(t.Context(), after) {
		return err
	}
	return nil
}

func TestOutcomesGone(t *testing.T) {
	const problem = `{"status":410,"title":"Outcomes gone","oldest":"7"}`
	client := newReplica(t, func(w http.ResponseWriter, _ *http.Request, n int, _ []Prepared) {
		w.WriteHeader([]int{410, 200}[n])
		fmt.Fprint(w, []string{problem, "event: problem\ndata: " + problem + "\n\n"}[n])
	}).connect(t)
	for range 2 {
		var gone *OutcomesGone
		if err := streamError(t, client, testCluster+"/1"); !errors.As(err, &gone) {
			t.Fatalf("got the error %v", err)
		}
		equal(t, gone.Oldest, testCluster+"/7")
	}
}

func TestTheStreamRefusesWrongCursors(t *testing.T) {
	replica := newReplica(t, script(400))
	client := replica.connect(t)
	matches(t, streamError(t, client, "ffff/1.0.0"), ErrAnotherCluster)
	for _, cursor := range []Cursor{"", "1.0.0", testCluster + "/"} {
		equal(t, streamError(t, client, cursor) != nil, true)
	}
	equal(t, len(replica.received()), 0)
}

func TestAStreamThatNeverGetsFurtherEnds(t *testing.T) {
	replica := newReplica(t, func(w http.ResponseWriter, _ *http.Request, _ int, _ []Prepared) {
		fmt.Fprint(w, "id: 1\n\nevent: problem\ndata: {\"status\":500}\n\n")
	})
	client, _ := New([]string{replica.URL}, WithTimeout(100*time.Millisecond))
	defer client.Close()
	matches(t, streamError(t, client, testCluster+"/1"), context.DeadlineExceeded)
}
