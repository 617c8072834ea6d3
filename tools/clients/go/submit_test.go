package assize

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestEndings(t *testing.T) {
	for _, test := range []struct {
		steps []any
		want  string
	}{
		{[]any{"applied"}, "applied"},
		{[]any{"rejected"}, "rejected"},
		{[]any{"cut", 502, 408, 429, "full", "unknown", "applied"}, "applied"},
		{[]any{"conflict"}, "not applied: conflict"},
		{[]any{"invalid"}, "not applied: invalid"},
		{[]any{"denied"}, "not applied: denied"},
		{[]any{403}, "not applied: denied"},
		{[]any{413}, "not applied: malformed"},
		{[]any{404}, "not applied: refused"},
		{[]any{"cut", "expired"}, "not applied: expired"},
		{[]any{"cut", "fault"}, "not applied: fault"},
		{[]any{"cut", 403}, "unknown"},
		{[]any{502, "malformed"}, "unknown"},
		{[]any{"unknown", "conflict"}, "unknown"},
		{[]any{"a status of the future", "applied"}, "applied"},
		{[]any{307}, "unknown"},
	} {
		t.Run(fmt.Sprint(test.steps), func(t *testing.T) {
			t.Parallel()
			replica := newReplica(t, script(test.steps...))
			equal(t, endingOf(replica.connect(t).Submit(t.Context(), ping)), test.want)
			arrays := replica.received()
			equal(t, len(arrays), len(test.steps))
			for _, array := range arrays {
				if !reflect.DeepEqual(array, arrays[0]) {
					t.Errorf("a retry sent %v after %v", array, arrays[0])
				}
			}
		})
	}
}

func TestPreparedUsesTheLeadersClockAndSurvivesJSON(t *testing.T) {
	replica := newReplica(t, script("applied"))
	client := replica.connect(t)
	prepared, err := client.Prepare(t.Context(), Transaction{ping, ping}, Key(`"ü"`))
	matches(t, err, nil)
	since, _ := time.Parse(time.RFC3339Nano, prepared.Since)
	deadline, _ := time.Parse(time.RFC3339Nano, prepared.Deadline)
	equal(t, since.Year(), 2001)
	equal(t, deadline.Sub(since), 5*time.Minute)

	text, _ := json.Marshal(prepared)
	const member = `{"domain":"bank","event":{"ping":1}}`
	equal(t, string(text), fmt.Sprintf(`{"cluster":%q,"key":"\"ü\"","since":%q,"deadline":%q,"all":[%s,%[4]s]}`,
		testCluster, prepared.Since, prepared.Deadline, member))
	var stored Prepared
	matches(t, json.Unmarshal(text, &stored), nil)
	equal(t, endingOf(client.Submit(t.Context(), &stored)), "applied")
	stored.Cluster = ""
	equal(t, reflect.DeepEqual(replica.received(), [][]Prepared{{stored}}), true)
}

func TestPreparedBeginsInDoubt(t *testing.T) {
	replica := newReplica(t, script("denied", "unknown"))
	client := replica.connect(t)
	prepared, _ := client.Prepare(t.Context(), ping)
	equal(t, endingOf(client.Submit(t.Context(), prepared)), "unknown")

	prepared.Deadline = "2000-01-01T00:00:00Z"
	equal(t, endingOf(client.Submit(t.Context(), prepared)), "unknown")

	prepared.Cluster = strings.Repeat("f", 32)
	_, err := client.Submit(t.Context(), prepared)
	matches(t, err, ErrAnotherCluster)
	equal(t, len(replica.received()), 2)
}

func TestFaultyEventsNeverLeave(t *testing.T) {
	replica := newReplica(t, script("applied"))
	client := replica.connect(t)
	const want = "not applied: malformed"
	for _, event := range []Event{nil, JSON("", 1), JSON("bank", json.RawMessage("{")), Transaction{}, Transaction{Transaction{ping}}} {
		equal(t, endingOf(client.Submit(t.Context(), event)), want)
	}
	for _, key := range []string{"", "\xff"} {
		equal(t, endingOf(client.Submit(t.Context(), ping, Key(key))), want)
	}
	equal(t, len(replica.received()), 0)
}

func TestInterruptionKeepsTheDoubt(t *testing.T) {
	for _, cause := range []error{context.Canceled, ErrClosed} {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		arrived := make(chan struct{})
		client := newReplica(t, func(_ http.ResponseWriter, r *http.Request, n int, _ []Prepared) {
			if n == 0 {
				close(arrived)
			}
			<-r.Context().Done()
		}).connect(t)
		go func() {
			if <-arrived; cause == ErrClosed {
				client.Close()
			} else {
				cancel()
			}
		}()
		for _, want := range []string{"unknown", "not applied: not_sent"} {
			answer, err := client.Submit(ctx, ping)
			equal(t, endingOf(answer, err), want)
			matches(t, err, cause)
		}
	}
}

func TestAReplicaThatIsDownRaisesNoDoubt(t *testing.T) {
	client, _ := New([]string{newReplica(t, script("applied")).URL}, WithTimeout(50*time.Millisecond))
	defer client.Close()
	client.pool.current().DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	client.clock.observe(http.Header{clusterHeader: {testCluster}, timeHeader: {testTime}})
	client.clock.setKeysLive(time.Hour)
	answer, err := client.Submit(t.Context(), ping)
	equal(t, endingOf(answer, err), "not applied: not_sent")
	matches(t, err, context.DeadlineExceeded)
}

func TestAnEventAbandonedDuringTheDialStaysBehind(t *testing.T) {
	calls := []*call{newCall(ping, ""), newCall(ping, "kept")}
	for _, call := range calls {
		call.fix(reading{cluster: testCluster})
	}
	f := newFlight(calls)
	size := len(f.body)
	calls[0].abort(context.Canceled)
	f.board()
	equal(t, string(f.body), fmt.Sprintf("%-*s", size, "["+string(calls[1].wire)+"]"))
	equal(t, endingOf(Answer{}, calls[0].result.Err), "not applied: not_sent")
}

func submitConcurrently(t *testing.T, client *Client, count int, check func(key, ending string)) *sync.WaitGroup {
	var callers sync.WaitGroup
	for i := range count {
		callers.Add(1)
		go func() {
			defer callers.Done()
			key := strconv.Itoa(i)
			check(key, endingOf(client.Submit(t.Context(), ping, Key(key))))
		}()
	}
	return &callers
}

func TestWaitingCallsShareRequests(t *testing.T) {
	const count = 5000
	release := make(chan struct{})
	replica := newReplica(t, func(w http.ResponseWriter, r *http.Request, n int, events []Prepared) {
		<-release
		equal(t, r.URL.Query().Get("order"), "any")
		equal(t, len(events) <= batchEventsMax, true)
		script("applied")(w, r, n, events)
	})
	client := replica.connect(t, func(c *config) error { c.silence = silenceMax; return nil })
	callers := submitConcurrently(t, client, count, func(_, ending string) { equal(t, ending, "applied") })
	for arrived := 0; arrived < count; runtime.Gosched() {
		client.batcher.mu.Lock()
		arrived = len(client.batcher.queue)
		for _, array := range replica.received() {
			arrived += len(array)
		}
		client.batcher.mu.Unlock()
	}
	equal(t, len(replica.received()) <= requestsMax, true)
	close(release)
	callers.Wait()
	equal(t, len(replica.received()) <= requestsMax+count/batchEventsMax, true)
}

func TestHalvingSparesTheOtherEvents(t *testing.T) {
	for _, status := range []int{400, 413} {
		client := newReplica(t, func(w http.ResponseWriter, r *http.Request, n int, events []Prepared) {
			var step any = "applied"
			for _, event := range events {
				if event.Key == "77" {
					step = status
				}
			}
			script(step)(w, r, n, events)
		}).connect(t)
		submitConcurrently(t, client, 300, func(key, ending string) {
			// The request was refused, which says nothing about an earlier run with the caller's key.
			equal(t, ending, map[bool]string{false: "applied", true: "unknown"}[key == "77"])
		}).Wait()
	}
}

func TestARequestHoldsOneMebibyteOrOneEvent(t *testing.T) {
	s := sender{limit: batchEventsMax}
	third, huge := &call{wire: make([]byte, batchBytesMax/3)}, &call{wire: make([]byte, 2*batchBytesMax)}
	equal(t, s.fitting([]*call{third, third, third}), 2)
	equal(t, s.fitting([]*call{huge, third}), 1)
}

func numbered(count int) []Submission {
	submissions := make([]Submission, count)
	for i := range submissions {
		submissions[i] = Submission{ping, strconv.Itoa(i)}
	}
	return submissions
}

// unkeyed leaves the keys to the client, so that no earlier run can have sent the events.
func unkeyed(count int) []Submission {
	return slices.Repeat([]Submission{{Event: ping}}, count)
}

func TestSubmitAllRepeatsBeforeItGoesOn(t *testing.T) {
	replica := newReplica(t, script("applied", "cut", "rejected", "applied"))
	const n = orderedEventsMax
	results, err := replica.connect(t).SubmitAll(t.Context(), numbered(2*n+50))
	matches(t, err, nil)
	var spans []string
	for _, array := range replica.received() {
		spans = append(spans, array[0].Key+"-"+array[len(array)-1].Key)
	}
	equal(t, fmt.Sprint(spans), fmt.Sprintf("[0-%d %d-%d %[2]d-%d %d-%d]", n-1, n, 2*n-1, 2*n, 2*n+49))
	for i, result := range results {
		equal(t, result.Answer.Applied, i/orderedEventsMax != 1)
	}
}

func TestSubmitAllStopsBehindAnUnknownOutcome(t *testing.T) {
	results, err := newReplica(t, script("applied", "cut", 403, "applied")).connect(t).SubmitAll(t.Context(), unkeyed(2*orderedEventsMax+50))
	equal(t, endingOf(Answer{}, err), "unknown")
	for i, result := range results {
		equal(t, endingOf(result.Answer, result.Err), []string{"applied", "unknown", "not applied: not_sent"}[i/orderedEventsMax])
	}
}

func TestSubmitAllEndsWithoutProgress(t *testing.T) {
	client := newReplica(t, script("hang")).connect(t)
	results, err := client.SubmitAll(t.Context(), unkeyed(orderedEventsMax+1), ProgressTimeout(50*time.Millisecond))
	matches(t, err, context.DeadlineExceeded)
	equal(t, endingOf(Answer{}, results[orderedEventsMax].Err), "not applied: not_sent")
}
