package assize

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"strings"
	"time"
)

// A Cursor is a place in the stream of outcomes, in the form CLUSTER/POSITION. Store it in the same transaction as your
// own changes, and you process each outcome exactly once.
type Cursor string

// A stream without a stored cursor begins at one of these.
const (
	Oldest Cursor = "oldest" // Before the oldest outcome that the cluster keeps.
	Now    Cursor = "now"    // After all that is published when the loop begins.
)

func newCursor(cluster, position string) Cursor { return Cursor(cluster + "/" + position) }

// An Outcome is what the log decided about one event.
type Outcome struct {
	// Cursor continues the stream after this outcome.
	Cursor Cursor `json:"cursor"`
	// Position has the form SLOT.SHARD.INDEX.
	Position string `json:"position"`
	// Time is the stream time of the slot.
	Time time.Time `json:"time"`
	// Key is the hash of the event's key, in hexadecimal.
	Key    string `json:"key"`
	Domain string `json:"domain,omitempty"`
	// Kind is the kind of the event, such as "release". Timer says whether a timer sent it.
	Kind  string `json:"kind,omitempty"`
	Timer bool   `json:"timer,omitempty"`
	// By is the identity that submitted the event.
	By     string `json:"by,omitempty"`
	Status Status `json:"status"`
	// FirstStatus and Original are the status and the position of a duplicate's first submission.
	FirstStatus Status `json:"first_status,omitempty"`
	Original    string `json:"original,omitempty"`
	// The reason and the response are as in an [Answer].
	Reason     uint16 `json:"reason,omitempty"`
	ReasonName string `json:"reason_name,omitempty"`
	ReasonText string `json:"reason_text,omitempty"`
	Response   Value  `json:"response,omitempty"`
	// Number is the event's number in its ordered source, or 0.
	Number uint64 `json:"number,omitempty"`
	// Transaction is nil for a single event.
	Transaction *TransactionPart `json:"transaction,omitempty"`
	// Entity is the event's first entity, and Changes has the new states. Both need `[outcomes] changes` on the server.
	Entity  string   `json:"entity,omitempty"`
	Changes []Entity `json:"changes,omitempty"`
}

// A TransactionPart is an outcome's place in its transaction. The head comes first, and the events follow.
type TransactionPart struct {
	// Event is the index of the event. It is nil in the head.
	Event *int `json:"event,omitempty"`
	// Of is how many events the transaction has.
	Of int `json:"of"`
	// Failed is the index of the event that ended the transaction. Only a head has it.
	Failed *int `json:"failed,omitempty"`
}

// An OutcomesOption modifies [Client.Outcomes].
type OutcomesOption func(*stream)

// IncludeDuplicates also yields the outcomes of repeated submissions, which have [StatusDuplicate].
func IncludeDuplicates() OutcomesOption { return func(s *stream) { s.duplicates = true } }

// StreamTimeout sets how long Outcomes goes on while no replica works. The default is the client's timeout.
func StreamTimeout(timeout time.Duration) OutcomesOption {
	return func(s *stream) { s.timeout = timeout }
}

// Outcomes yields the outcomes after a cursor in their total order, and then new ones as they come. When a replica
// fails, it goes on at another without a gap or a repeat.
//
// An error ends the sequence. It is [*OutcomesGone] if the cluster no longer keeps the next outcome. It matches
// [context.DeadlineExceeded] if no replica was heard for [StreamTimeout]. An idle cluster is no error.
func (c *Client) Outcomes(ctx context.Context, after Cursor, options ...OutcomesOption) iter.Seq2[Outcome, error] {
	return func(yield func(Outcome, error) bool) {
		s := stream{failover: failover{client: c}, yield: yield, timeout: c.timeout}
		for _, option := range options {
			option(&s)
		}
		if err := s.follow(ctx, after); !errors.Is(err, errLoopLeft) {
			yield(Outcome{}, fmt.Errorf("assize: follow the outcomes: %w", err))
		}
	}
}

type stream struct {
	failover
	yield      func(Outcome, error) bool
	duplicates bool
	timeout    time.Duration
	cluster    string
	// position is that of the last whole event or heartbeat.
	position string
	// heard is when the stream last got further.
	heard time.Time
}

func (s *stream) follow(ctx context.Context, after Cursor) error {
	if err := s.begin(ctx, after); err != nil {
		return err
	}
	for {
		r := s.next("/v1/outcomes?heartbeat_ms=1000&from=" + url.QueryEscape(s.position))
		r.accept = "text/event-stream"
		r.silence = min(r.silence, max(s.client.silence, s.timeout-time.Since(s.heard)))
		err := s.listen(ctx, r)
		if errors.Is(err, errLoopLeft) || !s.judge(ctx, r.address, err) {
			return err
		}
		s.pause(ctx)
		if err := s.client.interrupted(ctx); err != nil {
			return err
		}
		if time.Since(s.heard) > s.timeout {
			return fmt.Errorf("%w (last failure: %s: %v)", context.DeadlineExceeded, r.address, err)
		}
	}
}

func (s *stream) begin(ctx context.Context, after Cursor) error {
	cluster, position, isStored := strings.Cut(string(after), "/")
	if !isStored && after != Oldest && after != Now || isStored && (cluster == "" || position == "") {
		return fmt.Errorf("the cursor is %q; expected CLUSTER/POSITION, %q or %q", after, Oldest, Now)
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	now, err := s.client.now(ctx)
	switch {
	case err != nil:
		return err
	case !isStored:
		position = string(after)
	case cluster != now.cluster:
		return anotherCluster("the cursor", cluster, now.cluster)
	}
	s.cluster, s.position, s.heard = now.cluster, position, time.Now()
	return nil
}

// listen reads one connection to its end, and always returns why it ended.
func (s *stream) listen(ctx context.Context, r request) error {
	body, err := s.client.open(ctx, r)
	if err != nil {
		return err
	}
	defer body.Close()
	s.judge(ctx, r.address, nil)
	first, began := true, s.position
	for message, err := range serverSentEvents(body) {
		if err == nil {
			// The buffer may hold many more outcomes.
			err = s.client.interrupted(ctx)
		}
		if err == nil {
			err = s.handle(message)
		}
		if err != nil {
			return err
		}
		// A replica that cannot read its outcomes still sends the first heartbeat, so that one proves nothing.
		if !first || s.position != began {
			s.heard = time.Now()
			s.reset()
			// A client that only follows must learn of new members, too.
			s.judge(ctx, r.address, nil)
		}
		first = false
	}
	return errors.New("the replica ended the stream")
}

func (s *stream) handle(m *message) error {
	switch {
	case m.event == "problem":
		var document problemDocument
		if err := json.Unmarshal(m.data, &document); err != nil {
			return fmt.Errorf("the stream ended with an unreadable problem: %w", err)
		}
		return document.err(s.cluster)
	case len(m.data) > 0 && (m.event == "" || m.event == "message" || m.event == "outcome"):
		var outcome Outcome
		if err := json.Unmarshal(m.data, &outcome); err != nil || outcome.Position == "" {
			return errors.New("the stream has an unreadable outcome")
		}
		outcome.Cursor, s.position = newCursor(s.cluster, outcome.Position), outcome.Position
		if (s.duplicates || outcome.Status != StatusDuplicate) && !s.yield(outcome, nil) {
			return errLoopLeft
		}
	case m.id != "":
		s.position = m.id
	}
	return nil
}

// A message is one server-sent event.
type message struct {
	event, id string
	data      []byte
}

// serverSentEvents yields each event that ends with its empty line. It drops a last one that is cut off, because even
// its id may be incomplete. A message is valid until the next one.
func serverSentEvents(body io.Reader) iter.Seq2[*message, error] {
	return func(yield func(*message, error) bool) {
		lines := bufio.NewScanner(body)
		lines.Buffer(make([]byte, 64<<10), answerBytesMax)
		var m message
		for lines.Scan() {
			if len(lines.Bytes()) == 0 {
				if !yield(&m, nil) {
					return
				}
				m = message{data: m.data[:0]}
				continue
			}
			field, value, _ := bytes.Cut(lines.Bytes(), []byte(":"))
			value = bytes.TrimPrefix(value, []byte(" "))
			switch string(field) {
			case "event":
				m.event = string(value)
			case "id":
				m.id = string(value)
			case "data":
				m.data = append(append(m.data, value...), '\n')
			}
		}
		if err := lines.Err(); err != nil {
			yield(nil, err)
		}
	}
}

var errLoopLeft = errors.New("the caller left the loop")
