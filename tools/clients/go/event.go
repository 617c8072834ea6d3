package assize

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"
)

// An Event is a value that names its domain. The client encodes it with [json.Marshal], so struct tags or a
// MarshalJSON method give it the domain's notation. [JSON] makes an Event of any value.
//
// A [Transaction] and a [Prepared] event may stand wherever an Event may, except within a transaction.
type Event interface {
	// AssizeDomain returns the name of the event's domain.
	AssizeDomain() string
}

// JSON returns an event of a domain. The value is anything that [json.Marshal] takes, such as a map, a struct or a
// [json.RawMessage]. Give whole numbers as integers or as [json.Number]: a float64 is not exact above 2^53.
func JSON(domain string, value any) Event { return plainEvent{domain, value} }

type plainEvent struct {
	domain string
	value  any
}

func (e plainEvent) AssizeDomain() string         { return e.domain }
func (e plainEvent) MarshalJSON() ([]byte, error) { return json.Marshal(e.value) }

// A Transaction is a list of events that take effect in their order, all or none. It has one key.
type Transaction []Event

// AssizeDomain returns "", because each event of a transaction has its own domain.
func (Transaction) AssizeDomain() string { return "" }

// Prepared is an event with a fixed key and deadline. It takes effect at most once, however often and however late
// you submit it. Store it with [json.Marshal]; the clients of all languages read that form. Do not change its fields.
type Prepared struct {
	Cluster string `json:"cluster"`
	Key     string `json:"key"`
	// Since and Deadline are times of the leader's clock, in RFC 3339.
	Since    string `json:"since"`
	Deadline string `json:"deadline"`
	// A single event has Domain and Event. A transaction has All.
	Domain string `json:"domain,omitempty"`
	Event  Value  `json:"event,omitempty"`
	All    Value  `json:"all,omitempty"`
}

// AssizeDomain returns the domain of a single event, and "" for a transaction.
func (p Prepared) AssizeDomain() string { return p.Domain }

// encode fixes the key and the JSON of a new event. An empty key draws one.
func encode(event Event, key string) (p Prepared, err error) {
	if !utf8.ValidString(key) {
		// JSON replaces invalid bytes, so two different keys could become one.
		return p, errors.New("the key is not valid UTF-8")
	}
	if p.Key = key; key == "" {
		p.Key = rand.Text()
	}
	if all, ok := event.(Transaction); ok {
		p.All, err = encodeTransaction(all)
	} else {
		p.Domain, p.Event, err = encodeSingle(event)
	}
	return p, err
}

func encodeTransaction(all Transaction) (Value, error) {
	if len(all) == 0 {
		return nil, errors.New("the transaction is empty")
	}
	text := []byte{'['}
	for i, member := range all {
		domain, event, err := encodeSingle(member)
		if err != nil {
			return nil, fmt.Errorf("event %d of the transaction: %w", i, err)
		}
		text = append(appendSingle(append(text, '{'), domain, event), "},"...)
	}
	text[len(text)-1] = ']'
	return text, nil
}

func encodeSingle(event Event) (domain string, text Value, err error) {
	var value any = event
	switch event := event.(type) {
	case nil:
		return "", nil, errors.New("the event is nil")
	case Transaction, Prepared, *Prepared:
		return "", nil, errors.New("a transaction cannot hold a transaction or a prepared event")
	case plainEvent:
		// This saves json.Marshal a second pass over the text.
		value = event.value
	}
	if domain = event.AssizeDomain(); domain == "" {
		return "", nil, errors.New("the event names no domain")
	}
	if raw, ok := value.(json.RawMessage); ok && json.Valid(raw) && utf8.Valid(raw) {
		return domain, bytes.Clone(raw), nil
	}
	if text, err = json.Marshal(value); hasReplacedBytes(text) {
		return "", nil, errors.New("a text of the event is not valid UTF-8")
	}
	return domain, text, err
}

// hasReplacedBytes finds what json.Marshal writes for invalid UTF-8, which could make one name of two. It writes a real
// U+FFFD without an escape.
func hasReplacedBytes(text []byte) bool {
	escape := []byte(`\ufffd`)
	return !utf8.Valid(text) || bytes.Contains(text, escape) && bytes.Contains(bytes.ReplaceAll(text, []byte(`\\`), nil), escape)
}

// isBare reports an event with the caller's key that the client never sent. Only the key protects it.
func (p *Prepared) isBare() bool { return p.Cluster == "" && p.Since == "" && p.Deadline == "" }

// check finds the damage that a prepared event may have suffered in the caller's storage.
func (p *Prepared) check() error {
	_, sinceErr := time.Parse(time.RFC3339Nano, p.Since)
	_, deadlineErr := time.Parse(time.RFC3339Nano, p.Deadline)
	isSingle := p.Domain != "" && json.Valid(p.Event) && len(p.All) == 0
	isTransaction := p.Domain == "" && len(p.Event) == 0 && json.Valid(p.All)
	switch {
	case p.Cluster == "" && !p.isBare() || p.Key == "" || !utf8.ValidString(p.Key):
		return errors.New("the prepared event lacks its cluster or its key")
	case (sinceErr != nil || deadlineErr != nil) && !p.isBare():
		return errors.New("the prepared event needs `since` and `deadline` in RFC 3339")
	case !isSingle && !isTransaction:
		return errors.New("the prepared event needs either `domain` and `event`, or `all`")
	}
	return nil
}

// wire returns the event as a request holds it. The cluster travels in a header.
func (p *Prepared) wire() []byte {
	const frameBytes = 128
	text := make([]byte, 0, frameBytes+len(p.Key)+len(p.Domain)+len(p.Event)+len(p.All))
	text = appendString(append(text, `{"key":`...), p.Key)
	text = appendString(append(text, `,"since":`...), p.Since)
	text = appendString(append(text, `,"deadline":`...), p.Deadline)
	if len(p.All) > 0 {
		text = append(append(text, `,"all":`...), p.All...)
	} else {
		text = appendSingle(append(text, ','), p.Domain, p.Event)
	}
	return append(text, '}')
}

func appendSingle(text []byte, domain string, event Value) []byte {
	text = appendString(append(text, `"domain":`...), domain)
	return append(append(text, `,"event":`...), event...)
}

func appendString(text []byte, s string) []byte {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' || s[i] == '"' || s[i] == '\\' {
			quoted, _ := json.Marshal(s) // A string always has a form in JSON.
			return append(text, quoted...)
		}
	}
	return append(append(append(text, '"'), s...), '"')
}
