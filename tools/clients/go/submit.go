package assize

import (
	"context"
	"errors"
	"time"
)

// An Answer is the domain's decision on an event. A retry gets the answer of the first submission.
type Answer struct {
	// Applied is true if the event took effect, and false if the domain rejected it.
	Applied bool `json:"applied"`
	// Reason is the domain's number for a rejection, or 0. The name and the text are empty where the domain has none.
	Reason     uint16 `json:"reason,omitempty"`
	ReasonName string `json:"reason_name,omitempty"`
	ReasonText string `json:"reason_text,omitempty"`
	// Response is what the domain returned.
	Response Value `json:"response,omitempty"`
	// Responses has one response for each event of an applied transaction.
	Responses []Value `json:"responses,omitempty"`
	// Failed is the index of the event that ended a rejected transaction. The reason and the response are that event's.
	Failed *int `json:"failed,omitempty"`
	// Key is the hash of the event's key, as the outcomes show it.
	Key string `json:"key,omitempty"`
	// Slot is where the log has the event.
	Slot uint64 `json:"slot,omitempty"`
}

// A SubmitOption modifies [Client.Submit] or [Client.Prepare].
type SubmitOption func(submitOptions) submitOptions

type submitOptions struct {
	key    string
	hasKey bool
}

// Key sets the event's idempotency key, which must not be empty. Without it the client draws a random one.
//
// The cluster forgets a key after its TTL. Use [Client.Prepare] for an event that you may repeat later than that.
func Key(key string) SubmitOption {
	return func(o submitOptions) submitOptions {
		o.key, o.hasKey = key, true
		return o
	}
}

// Submit submits an event, a [Transaction] or a [Prepared] event, and waits for the answer. A rejection is an answer,
// not an error. Each error is a [*NotApplied] or an [*OutcomeUnknown].
//
// Concurrent calls share requests, and have no order. Cancelling the context does not recall an event that has left.
func (c *Client) Submit(ctx context.Context, event Event, options ...SubmitOption) (Answer, error) {
	call := callWith(event, options)
	if !call.hasEnded() {
		c.await(ctx, call)
	}
	return call.result.Answer, call.result.Err
}

// Prepare fixes an event's key and deadline, and does not submit it. Store the result before you submit it, and a
// crash can neither lose nor repeat the event. The deadline is half the cluster's TTL away, and at most an hour.
func (c *Client) Prepare(ctx context.Context, event Event, options ...SubmitOption) (Prepared, error) {
	call := callWith(event, options)
	if !call.hasEnded() {
		ctx, cancel := c.bound(ctx)
		defer cancel()
		if now, err := c.now(ctx); err != nil {
			call.abort(err)
		} else {
			call.fix(now)
		}
	}
	if call.hasEnded() {
		return Prepared{}, call.result.Err
	}
	return call.prepared, nil
}

func callWith(event Event, options []SubmitOption) *call {
	var o submitOptions
	for _, option := range options {
		o = option(o)
	}
	call := newCall(event, o.key)
	if o.hasKey && o.key == "" {
		// A caller that forgot to fill in its key would lose the protection without notice.
		call.fail(StatusMalformed, errors.New("the key is empty"))
	}
	return call
}

// A Submission is one event for [Client.SubmitAll].
type Submission struct {
	Event Event
	// Key is the idempotency key. The client draws a random one if it is empty.
	Key string
}

// A Result is what [Client.Submit] would return for one event.
type Result struct {
	Answer Answer
	Err    error
}

// A SubmitAllOption modifies [Client.SubmitAll].
type SubmitAllOption func(*submitAllOptions)

type submitAllOptions struct{ timeout time.Duration }

// ProgressTimeout sets how long SubmitAll waits while no event ends. The default is the client's timeout.
func ProgressTimeout(timeout time.Duration) SubmitAllOption {
	return func(o *submitAllOptions) { o.timeout = timeout }
}

// SubmitAll submits events in order: those that share an entity or a key take effect one after the other. It returns
// a result for each submission, and the first error among them.
//
// It is no transaction, and goes on after an event that is rejected or not applied. It stops when an outcome stays
// unknown, because later events could overtake that one, and when the cluster refuses a whole request. The events that
// it has not sent end with [StatusNotSent].
func (c *Client) SubmitAll(ctx context.Context, submissions []Submission, options ...SubmitAllOption) ([]Result, error) {
	o := submitAllOptions{timeout: c.timeout}
	for _, option := range options {
		option(&o)
	}
	calls := make([]*call, len(submissions))
	for i, submission := range submissions {
		calls[i] = newCall(submission.Event, submission.Key)
	}
	s := c.newSender("entities", orderedEventsMax)
	for rest := calls; len(rest) > 0; {
		n, err := s.advance(ctx, rest, o.timeout)
		if rest = rest[n:]; err != nil {
			for _, call := range rest {
				call.abort(err)
			}
			break
		}
	}
	results := make([]Result, len(calls))
	var first error
	for i, call := range calls {
		if results[i] = call.result; first == nil {
			first = call.result.Err
		}
	}
	return results, first
}

// advance sends the front of calls until the first one has ended. It returns how many at the front have ended.
func (s *sender) advance(ctx context.Context, calls []*call, timeout time.Duration) (ended int, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for !calls[0].hasEnded() {
		now, err := s.client.now(ctx)
		if err != nil {
			return 0, err
		}
		// The times are fixed only now, so that a long list does not expire while it waits.
		window := calls[:min(len(calls), s.limit)]
		for i, call := range window {
			if call.fix(now); call.isUnknown() {
				window = window[:i]
				break
			}
		}
		if open := openCalls(window); len(open) > 0 {
			if _, pause := s.send(ctx, open[:s.fitting(open)]); pause {
				s.pause(ctx)
			}
		}
	}
	for ended < len(calls) && calls[ended].hasEnded() {
		if ended++; calls[ended-1].isUnknown() {
			return ended, errors.New("the outcome of an earlier event is unknown")
		}
	}
	if s.refused {
		return ended, errors.New("the cluster refused an earlier request")
	}
	return ended, nil
}
