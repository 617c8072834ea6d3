package assize

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"sync"
)

// A call is one event on its way. It alone decides which of the three endings the caller sees.
type call struct {
	prepared Prepared
	// wire is the event as each request holds it. It is nil until the times are fixed.
	wire []byte
	// done closes when the call ends. Then result no longer changes.
	done chan struct{}

	mu    sync.Mutex
	ended bool
	// flying says that a request is under way that holds a copy.
	flying bool
	// doubt says that an earlier copy may take effect. Only the log can end it.
	doubt bool
	// ownKey says that an earlier run of the caller may have sent it. A verdict on the event itself ends that doubt.
	ownKey bool
	result Result
}

// A verdict is what a replica says of one event in an array.
type verdict struct {
	Answer
	Status Status `json:"status"`
	Detail string `json:"detail"`
}

// newCall encodes an event. A call with a faulty event has ended when newCall returns.
func newCall(event Event, key string) *call {
	c := &call{done: make(chan struct{})}
	if pointer, ok := event.(*Prepared); ok && pointer != nil {
		event = *pointer
	}
	var err error
	if prepared, ok := event.(Prepared); ok {
		// The caller may have sent it before.
		c.prepared, c.doubt, c.ownKey = prepared, !prepared.isBare(), true
		if err = prepared.check(); err == nil && key != "" && key != prepared.Key {
			err = errors.New("the prepared event has another key")
		}
	} else {
		c.prepared, err = encode(event, key)
		c.ownKey = key != "" && err == nil
	}
	if err != nil {
		c.fail(StatusMalformed, err)
	}
	return c
}

// fix settles the times and the bytes of the event, once.
func (c *call) fix(now reading) {
	switch {
	case c.wire != nil || c.hasEnded():
		return
	case c.prepared.Cluster == "":
		c.mu.Lock()
		c.prepared.Cluster, c.prepared.Since, c.prepared.Deadline = now.cluster, now.since, now.deadline
		c.mu.Unlock()
	case c.prepared.Cluster != now.cluster:
		c.fail(StatusRefused, anotherCluster("the prepared event", c.prepared.Cluster, now.cluster))
		return
	}
	c.wire = c.prepared.wire()
}

// depart notes that a copy is about to leave. It reports false if the call has ended: then no copy may leave.
func (c *call) depart() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flying = !c.ended
	return c.flying
}

// land notes that the request with the copy is over.
func (c *call) land(mayTakeEffect bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flying, c.doubt = false, c.doubt || mayTakeEffect
}

// hear acts on a replica's verdict. The call goes on if the verdict asks for a retry.
func (c *call) hear(v *verdict, clock *clock) {
	switch v.Status {
	case StatusApplied, StatusRejected:
		v.Applied = v.Status == StatusApplied
		c.end(Result{Answer: v.Answer})
	case StatusFault, StatusExpired:
		// These speak for all copies, so they end the doubt.
		c.end(Result{Err: &NotApplied{v.Status, v.cause()}})
	case StatusConflict, StatusInvalid, StatusMalformed, StatusDenied:
		c.land(false)
		c.mu.Lock()
		c.ownKey = c.ownKey && v.Status == StatusDenied
		c.mu.Unlock()
		c.fail(v.Status, v.cause())
	case statusFull:
		c.land(true)
	default:
		// A status from a later version proves as little as `unknown`.
		if c.land(true); clock.hasPassed(c.prepared.Deadline) {
			c.fail(v.Status, errors.New("its deadline has passed, and the cluster cannot tell what became of it"))
		}
	}
}

// fail ends the call without word from the log.
func (c *call) fail(status Status, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.doubt || c.flying || c.ownKey {
		c.endLocked(Result{Err: &OutcomeUnknown{c.prepared, cause}})
	} else {
		c.endLocked(Result{Err: &NotApplied{status, cause}})
	}
}

// abort ends the call because of an error that concerns a whole request, or the caller.
func (c *call) abort(cause error) {
	switch status := httpStatus(cause); {
	case errors.Is(cause, ErrDenied):
		c.fail(StatusDenied, cause)
	case status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge:
		c.fail(StatusMalformed, cause)
	case status != 0 || isUnfit(cause):
		c.fail(StatusRefused, cause)
	default:
		c.fail(StatusNotSent, cause)
	}
}

func (c *call) end(result Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endLocked(result)
}

func (c *call) endLocked(result Result) {
	if !c.ended {
		c.ended, c.result = true, result
		close(c.done)
	}
}

func (c *call) hasEnded() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended
}

func (c *call) isUnknown() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, unknown := c.result.Err.(*OutcomeUnknown)
	return unknown
}

func (v *verdict) cause() error {
	detail := cmp.Or(v.Detail, v.ReasonText, explanations[v.Status], "the replica gave no reason")
	if v.Status == StatusDenied {
		return fmt.Errorf("%w: %s", ErrDenied, detail)
	}
	return errors.New(detail)
}

var explanations = map[Status]string{
	StatusFault:    "the domain's logic failed on it",
	StatusExpired:  "its deadline has passed",
	StatusConflict: "its key is in use for another event or identity",
	StatusInvalid:  "its domain cannot read it",
}
