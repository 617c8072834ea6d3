package assize

import (
	"errors"
	"fmt"
	"net/http"
)

// Test for these causes with [errors.Is]. After a submission, look for [*OutcomeUnknown] first: it can wrap each.
var (
	// ErrClosed says that [Client.Close] was called.
	ErrClosed = errors.New("the client is closed")
	// ErrDenied says that the cluster does not know the caller, or that the caller lacks a right.
	ErrDenied = errors.New("access is denied")
	// ErrNotFound says that an entity does not exist.
	ErrNotFound = errors.New("the entity does not exist")
	// ErrAnotherCluster says that an address, a cursor or a prepared event belongs to another cluster.
	ErrAnotherCluster = errors.New("another cluster")
)

// A Status says how an event ended. A later version of the server may add more.
type Status string

// The statuses of outcomes and of [NotApplied].
const (
	StatusApplied   Status = "applied"   // The event took effect.
	StatusRejected  Status = "rejected"  // The domain refused the event.
	StatusDuplicate Status = "duplicate" // The log had the key already.
	StatusFault     Status = "fault"     // The domain's logic failed on the event.
	StatusExpired   Status = "expired"   // The deadline passed, and no copy took effect.
	StatusConflict  Status = "conflict"  // The key is in use for another event or identity.
	StatusInvalid   Status = "invalid"   // The domain cannot read the event.
	StatusMalformed Status = "malformed" // The event has a wrong form, or is too large.
	StatusDenied    Status = "denied"    // The caller may not submit the event.
	StatusRefused   Status = "refused"   // The server refused the request for another reason.
	StatusNotSent   Status = "not_sent"  // The call ended before the event left.

	statusFull    Status = "full"
	statusUnknown Status = "unknown"
)

// NotApplied is the error of an event that certainly had no effect, and never will.
type NotApplied struct {
	Status Status
	// Err is the cause, such as a [*Problem], [ErrClosed] or the error of the context.
	Err error
}

func (e *NotApplied) Error() string {
	return fmt.Sprintf("assize: the event was not applied (%s): %v", e.Status, e.Err)
}

func (e *NotApplied) Unwrap() error { return e.Err }

// OutcomeUnknown is the error of an event that may have taken effect, or may still do so.
type OutcomeUnknown struct {
	// Prepared is the event as it left. Submit it again to learn its outcome: it never takes effect twice.
	Prepared Prepared
	// Err says why the client stopped trying.
	Err error
}

func (e *OutcomeUnknown) Error() string {
	return fmt.Sprintf("assize: the outcome of the event with the key %q is unknown: %v", e.Prepared.Key, e.Err)
}

func (e *OutcomeUnknown) Unwrap() error { return e.Err }

// OutcomesGone is the error of a stream whose next outcomes the cluster no longer keeps.
type OutcomesGone struct {
	// Oldest is the cursor after which the cluster still has everything.
	Oldest Cursor
}

func (e *OutcomesGone) Error() string {
	return fmt.Sprintf("the cluster keeps only the outcomes after %s", e.Oldest)
}

// A Problem is a server's refusal of a request, in the form of RFC 9457.
type Problem struct {
	// StatusCode is the HTTP status.
	StatusCode int    `json:"status"`
	Type       string `json:"type"`
	Title      string `json:"title"`
	Detail     string `json:"detail"`
}

func (p *Problem) Error() string {
	if p.Detail == "" {
		return fmt.Sprintf("%d %s", p.StatusCode, p.Title)
	}
	return fmt.Sprintf("%d %s: %s", p.StatusCode, p.Title, p.Detail)
}

// Is matches [ErrDenied], [ErrNotFound] and [ErrAnotherCluster].
func (p *Problem) Is(target error) bool {
	switch target {
	case ErrDenied:
		return p.StatusCode == http.StatusUnauthorized || p.StatusCode == http.StatusForbidden
	case ErrNotFound:
		return p.Type == problemPrefix+"no-such-entity"
	case ErrAnotherCluster:
		return p.Type == problemPrefix+"another-cluster"
	}
	return false
}

const problemPrefix = "urn:problem-type:assize:"

// httpStatus returns the HTTP status behind an error, or 0 if no server refused anything.
func httpStatus(err error) int {
	var problem *Problem
	if errors.As(err, &problem) {
		return problem.StatusCode
	}
	return 0
}

// Unsent reports that the call ended before the event left, so another try may succeed.
func (e *NotApplied) Unsent() bool { return e.Status == StatusNotSent }
