package assize

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"slices"
)

// A sender sends arrays of events, one request at a time.
type sender struct {
	failover
	path string
	// limit is how many events the next array may have. It falls at a refusal, and recovers slowly up to limitMax.
	limit, limitMax int
	// refused says that the cluster has refused a request for another reason than its body.
	refused bool
}

func (c *Client) newSender(order string, limit int) *sender {
	return &sender{failover: failover{client: c}, path: "/v1/events?errors=each&order=" + order, limit: limit, limitMax: limit}
}

// fitting returns how many of the first calls fit into one request. One always does.
func (s *sender) fitting(calls []*call) int {
	size := len("[")
	for i, call := range calls {
		if size += len(call.wire) + len(","); i == s.limit || i > 0 && size > batchBytesMax {
			return i
		}
	}
	return len(calls)
}

// send makes one attempt. It returns the calls that need another one, and whether to pause before that.
func (s *sender) send(ctx context.Context, calls []*call) (open []*call, pause bool) {
	r := s.next(s.path)
	f := newFlight(calls)
	verdicts, err := f.fly(ctx, s.client, r)
	retry := s.judge(ctx, r.address, err)
	if err != nil {
		for _, call := range f.aboard {
			call.land(!isRefusal(err))
		}
	}
	isBadBody := httpStatus(err) == http.StatusRequestEntityTooLarge || httpStatus(err) == http.StatusBadRequest
	switch {
	case err == nil:
		s.limit = min(s.limit+s.limit/16+1, s.limitMax)
		s.deliver(f.aboard, verdicts)
	case retry:
	case len(calls) > 1 && isBadBody:
		// At 400, one event may hold JSON that only the server finds invalid. Halving spares the others.
		s.limit = len(calls) / 2
		s.reset()
		return openCalls(calls), false
	default:
		// The size of the array was not at fault.
		s.limit, s.refused = s.limitMax, !isBadBody
		for _, call := range calls {
			call.abort(err)
		}
	}
	if open = openCalls(calls); len(open) == 0 && !retry {
		s.reset()
	}
	if len(open) > 0 && err == nil {
		// The replica answered without a decision, perhaps because it is cut off from the others.
		s.client.addresses.failed(r.address, errUndecided)
	}
	return open, len(open) > 0
}

func (s *sender) deliver(calls []*call, verdicts []verdict) {
	clock := &s.client.clock
	for i, call := range calls {
		if status := verdicts[i].Status; status == StatusExpired || status == statusUnknown {
			// An operator may have changed how long keys live, and new deadlines must follow.
			clock.distrust()
		}
		call.hear(&verdicts[i], clock)
	}
}

func openCalls(calls []*call) []*call {
	return slices.DeleteFunc(slices.Clone(calls), (*call).hasEnded)
}

// A flight is one request with events. They leave only when there is a connection, so a replica that is down raises
// no doubt.
type flight struct {
	calls []*call
	body  []byte
	// aboard holds the calls whose copies may have left. It is nil until there is a connection.
	aboard []*call
}

func newFlight(calls []*call) *flight {
	size := len("[]")
	for _, call := range calls {
		size += len(call.wire) + len(",")
	}
	return &flight{calls: calls, body: appendArray(make([]byte, 0, size), calls)}
}

func (f *flight) fly(ctx context.Context, c *Client, r request) ([]verdict, error) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { f.board() }})
	r.body = f.body
	verdicts := make([]verdict, 0, len(f.calls))
	if err := c.exchange(ctx, r, &verdicts); err != nil {
		return nil, err
	}
	if len(verdicts) != len(f.aboard) {
		return nil, fmt.Errorf("the answer is about %d events, not %d", len(verdicts), len(f.aboard))
	}
	return verdicts, nil
}

// board runs just before the transport writes. A caller that gave up during the dial has heard NotApplied, so its
// event must go from the body. Spaces fill the gap, because the request has its length already.
func (f *flight) board() {
	if f.aboard != nil {
		// The transport takes another connection if it could write nothing to the first.
		return
	}
	f.aboard = make([]*call, 0, len(f.calls))
	for _, call := range f.calls {
		if call.depart() {
			f.aboard = append(f.aboard, call)
		}
	}
	if len(f.aboard) < len(f.calls) {
		for i := len(appendArray(f.body[:0], f.aboard)); i < len(f.body); i++ {
			f.body[i] = ' '
		}
	}
}

func appendArray(text []byte, calls []*call) []byte {
	text = append(text, '[')
	for i, call := range calls {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(text, call.wire...)
	}
	return append(text, ']')
}

var errUndecided = errors.New("the cluster has no room for the event, or has not decided it")
