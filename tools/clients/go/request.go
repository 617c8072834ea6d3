package assize

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"
)

// A request is one attempt at one address. With a body it is a POST.
type request struct {
	address, path string
	body          []byte
	accept        string
	// silence is how long the client waits for the next bytes.
	silence time.Duration
}

// exchange sends a request and decodes its answer.
func (c *Client) exchange(ctx context.Context, r request, answer any) error {
	body, err := c.open(ctx, r)
	if err != nil {
		return err
	}
	defer body.Close()
	return body.decode(answer)
}

// open sends a request, and returns the body of an answer with the status 200. Any other status is an error. It uses
// the transport without an http.Client, so nothing follows a redirect.
func (c *Client) open(ctx context.Context, r request) (*watchedBody, error) {
	body := c.watch(ctx, r.silence)
	outgoing, err := c.newRequest(body.ctx, r)
	if err == nil {
		body.response, err = c.pool.current().RoundTrip(outgoing)
	}
	body.timer.Stop()
	if err = body.explain(err); err == nil {
		err = c.admit(body)
	}
	if err != nil {
		body.Close()
		return nil, err
	}
	return body, nil
}

func (c *Client) newRequest(ctx context.Context, r request) (*http.Request, error) {
	method, body := http.MethodGet, io.Reader(nil)
	header := http.Header{"Accept": {cmp.Or(r.accept, "application/json")}, "User-Agent": {"assize-go"}}
	maps.Copy(header, c.header)
	if r.body != nil {
		method, body = http.MethodPost, bytes.NewReader(r.body)
		header.Set("Content-Type", "application/json")
	}
	if cluster := c.clock.clusterID(); cluster != "" {
		header.Set(clusterHeader, cluster)
	}
	if c.token != "" {
		header.Set("Authorization", "Bearer "+c.token)
	}
	outgoing, err := http.NewRequestWithContext(ctx, method, r.address+r.path, body)
	if err != nil {
		return nil, err
	}
	outgoing.Header = header
	return outgoing, nil
}

// admit checks the head of an answer, and takes the leader's time from it.
func (c *Client) admit(body *watchedBody) error {
	status := body.response.StatusCode
	foreign := c.clock.observe(body.response.Header)
	if status == http.StatusOK {
		if body.response.Header.Get(clusterHeader) == "" {
			return errStranger
		}
		return foreign
	}
	var document problemDocument
	isProblem := body.decode(&document) == nil && document.Title != ""
	if !isProblem {
		// A proxy answers in its own form.
		document = problemDocument{Problem: Problem{Title: http.StatusText(status)}}
	}
	document.StatusCode = status
	if status/100 == 3 || status == http.StatusNotFound && !isProblem {
		// A removed member's address may serve something else by now.
		foreign = errStranger
	}
	if foreign != nil {
		return fmt.Errorf("%w (%w)", foreign, &document.Problem)
	}
	return document.err(c.clock.clusterID())
}

type problemDocument struct {
	Problem
	Oldest string `json:"oldest"`
}

func (d *problemDocument) err(cluster string) error {
	if d.StatusCode == http.StatusGone && d.Oldest != "" {
		return fmt.Errorf("%w (%w)", &OutcomesGone{Oldest: newCursor(cluster, d.Oldest)}, &d.Problem)
	}
	return &d.Problem
}

// A watchedBody ends its request when the replica stays silent or the client closes. The timer runs only while the
// client waits, so a slow consumer of outcomes does not look like a silent replica.
type watchedBody struct {
	response *http.Response
	ctx      context.Context
	cancel   context.CancelCauseFunc
	unlink   func() bool
	timer    *time.Timer
	silence  time.Duration
}

func (c *Client) watch(ctx context.Context, silence time.Duration) *watchedBody {
	ctx, cancel := context.WithCancelCause(ctx)
	return &watchedBody{
		ctx:     ctx,
		cancel:  cancel,
		unlink:  context.AfterFunc(c.life, func() { cancel(ErrClosed) }),
		timer:   time.AfterFunc(silence, func() { cancel(errSilent) }),
		silence: silence,
	}
}

func (b *watchedBody) Read(buffer []byte) (int, error) {
	b.timer.Reset(b.silence)
	defer b.timer.Stop()
	n, err := b.response.Body.Read(buffer)
	if err != io.EOF {
		err = b.explain(err)
	}
	return n, err
}

func (b *watchedBody) Close() {
	if b.response != nil {
		b.response.Body.Close()
	}
	b.unlink()
	b.cancel(nil)
}

// explain replaces the error of a request that was cancelled by the reason for that.
func (b *watchedBody) explain(err error) error {
	if err != nil && b.ctx.Err() != nil {
		return context.Cause(b.ctx)
	}
	return err
}

func (b *watchedBody) decode(target any) error {
	var text bytes.Buffer
	text.Grow(int(min(max(b.response.ContentLength, 0), batchBytesMax)) + bytes.MinRead)
	if _, err := text.ReadFrom(io.LimitReader(b, answerBytesMax)); err != nil {
		return err
	}
	if err := json.Unmarshal(text.Bytes(), target); err != nil {
		return fmt.Errorf("the answer is not the expected JSON: %w", err)
	}
	return nil
}

var (
	errSilent   = errors.New("the replica stayed silent")
	errStranger = errors.New("the address does not answer as a replica; check it and its version")
)

const (
	clusterHeader = "Assize-Cluster"
	timeHeader    = "Assize-Time"
)
