package assize

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
)

const (
	testCluster = "0123456789abcdef0123456789abcdef"
	// testTime is far from the host's time, so a client that uses the wrong clock fails.
	testTime = "2001-02-03T04:05:06.000000000Z"
)

var ping = JSON("bank", map[string]int{"ping": 1})

// A replica answers /v1/whoami, and passes all other requests to the test.
type replica struct {
	*httptest.Server
	mu     sync.Mutex
	arrays [][]Prepared
	peers  string
	count  int
}

// A handler gets the number of its request, from 0, and the events in it.
type handler func(w http.ResponseWriter, r *http.Request, n int, events []Prepared)

func newReplica(t testing.TB, handle handler) *replica {
	replica := &replica{}
	replica.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(clusterHeader, testCluster)
		w.Header().Set(timeHeader, testTime)
		var events []Prepared
		if r.URL.Path == "/v1/events" {
			body, _ := io.ReadAll(r.Body)
			if err := json.Unmarshal(body, &events); err != nil && len(body) > 0 {
				t.Errorf("the body %q is invalid: %v", body, err)
			}
		}
		replica.mu.Lock()
		n, peers := replica.count, replica.peers
		if r.URL.Path != "/v1/whoami" {
			replica.count++
			replica.arrays = append(replica.arrays, events)
		}
		replica.mu.Unlock()
		switch r.URL.Path {
		case "/v1/whoami":
			fmt.Fprintf(w, `{"keys_live_ms":600000,"addresses":[%s]}`, peers)
		default:
			handle(w, r, n, events)
		}
	}))
	t.Cleanup(replica.Close)
	return replica
}

func (r *replica) received() [][]Prepared {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.arrays)
}

func (r *replica) connect(t testing.TB, options ...Option) *Client {
	t.Helper()
	client, err := Connect(t.Context(), []string{r.URL}, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// script answers each request by its step: an HTTP status, "cut", "hang", or one status for all events.
func script(steps ...any) handler {
	return func(w http.ResponseWriter, r *http.Request, n int, events []Prepared) {
		switch step := steps[min(n, len(steps)-1)]; step {
		case "cut":
			panic(http.ErrAbortHandler)
		case "hang":
			<-r.Context().Done()
		default:
			if status, ok := step.(int); ok {
				w.Header().Set("Location", "/elsewhere")
				http.Error(w, "<html>", status)
				return
			}
			verdicts := slices.Repeat([]string{fmt.Sprintf(`{"status":%q}`, step)}, len(events))
			fmt.Fprintf(w, "[%s]", strings.Join(verdicts, ","))
		}
	}
}

func endingOf(answer Answer, err error) string {
	var unknown *OutcomeUnknown
	var notApplied *NotApplied
	switch {
	case errors.As(err, &unknown):
		return "unknown"
	case errors.As(err, &notApplied):
		return "not applied: " + string(notApplied.Status)
	case err != nil:
		return err.Error()
	case answer.Applied:
		return "applied"
	}
	return "rejected"
}

func equal[T comparable](t testing.TB, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func matches(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got the error %v, want %v", err, want)
	}
}
