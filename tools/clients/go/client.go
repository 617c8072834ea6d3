// Package assize is the client of an Assize cluster. It submits events, reads entities and follows outcomes over HTTP.
//
// The client batches concurrent calls, and repeats them at another replica when one fails. It never changes the key or
// the deadline of an event, so an event takes effect at most once. A submission ends in one of three ways:
//
//   - An [Answer] says that the domain applied or rejected the event.
//   - A [*NotApplied] error says that the event had no effect, and never will.
//   - An [*OutcomeUnknown] error says that the event may take effect. Submit its [Prepared] event to find out.
package assize

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

// A Client talks to one cluster. Share it between goroutines: it batches their calls.
type Client struct {
	timeout   time.Duration
	silence   time.Duration
	token     string
	pool      *pool
	header    http.Header
	discovers bool
	addresses *addresses
	clock     clock
	batcher   batcher
	reads     chan struct{}

	// life ends with the cause ErrClosed.
	life context.Context
	end  context.CancelCauseFunc

	// starting orders each start of a worker before or after Close.
	starting sync.Mutex
	workers  sync.WaitGroup
}

// Connect returns a client after one of the replicas at urls has answered. The context bounds only that first contact.
func Connect(ctx context.Context, urls []string, options ...Option) (*Client, error) {
	c, err := New(urls, options...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := c.bound(ctx)
	defer cancel()
	if _, err := c.now(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("assize: connect: %w", err)
	}
	return c, nil
}

// New is like [Connect], but leaves the first contact to the first call. So a program can start while the cluster is
// down. A URL without a scheme gets https if there is a token or a TLS option, and http otherwise.
func New(urls []string, options ...Option) (*Client, error) {
	config, err := configure(options)
	if err != nil {
		return nil, fmt.Errorf("assize: %w", err)
	}
	addresses, err := newAddresses(urls, config)
	if err != nil {
		return nil, fmt.Errorf("assize: %w", err)
	}
	c := &Client{
		timeout:   config.timeout,
		silence:   config.silence,
		token:     config.token,
		pool:      &pool{options: slices.Clone(options), files: config.files, logger: config.logger, transport: newTransport(config)},
		header:    config.header,
		discovers: config.discovers,
		addresses: addresses,
		reads:     make(chan struct{}, readsMax),
	}
	c.life, c.end = context.WithCancelCause(context.Background())
	c.startBatcher()
	return c, nil
}

// Close ends all open calls, and closes the connections. An event that may have left ends as [*OutcomeUnknown].
// Close always returns nil, and may be called more than once.
func (c *Client) Close() error {
	c.starting.Lock()
	c.end(ErrClosed)
	c.starting.Unlock()
	c.workers.Wait()
	c.batcher.close()
	c.pool.current().CloseIdleConnections()
	return nil
}

// spawn runs work in a goroutine that Close waits for. A closed client starts nothing.
func (c *Client) spawn(work func()) {
	c.starting.Lock()
	defer c.starting.Unlock()
	if c.life.Err() != nil {
		return
	}
	c.workers.Add(1)
	go func() {
		defer c.workers.Done()
		work()
	}()
}

// bound applies the default timeout to a context that has no deadline.
func (c *Client) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.timeout)
}

// interrupted returns why a call must end, or nil if it may go on.
func (c *Client) interrupted(ctx context.Context) error {
	if c.life.Err() != nil {
		return ErrClosed
	}
	err := ctx.Err()
	if errors.Is(err, context.DeadlineExceeded) {
		return c.timedOut()
	}
	return err
}

// timedOut names the last failure, because a bare timeout does not tell an operator where to look.
func (c *Client) timedOut() error {
	if last := c.addresses.lastFailure(); last != nil {
		return fmt.Errorf("%w (last failure: %v)", context.DeadlineExceeded, last)
	}
	return context.DeadlineExceeded
}
