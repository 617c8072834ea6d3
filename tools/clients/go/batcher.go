package assize

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A batcher holds the calls that wait for a request. No timer delays them: a batch is what arrived while all senders
// were busy.
type batcher struct {
	// places has an element for each caller that is admitted.
	places chan struct{}
	// wake has an element if the queue may have grown.
	wake chan struct{}

	mu     sync.Mutex
	queue  []*call
	closed bool
}

func (c *Client) startBatcher() {
	c.batcher.places = make(chan struct{}, queuedMax)
	c.batcher.wake = make(chan struct{}, 1)
	for range requestsMax {
		c.spawn(c.sendBatches)
	}
}

// await queues a call, and returns when it has ended.
func (c *Client) await(ctx context.Context, call *call) {
	began := time.Now()
	now, err := c.enter(ctx)
	if err != nil {
		call.abort(err)
		return
	}
	defer func() { <-c.batcher.places }()
	if call.fix(now); call.hasEnded() {
		return
	}
	c.batcher.push(call)
	if _, ok := ctx.Deadline(); !ok {
		// A timer costs much less than a context for each event.
		timer := time.AfterFunc(c.timeout-time.Since(began), func() { call.abort(c.timedOut()) })
		defer timer.Stop()
	}
	select {
	case <-call.done:
	case <-ctx.Done():
		call.abort(c.interrupted(ctx))
	}
}

// enter takes a place, and then reads the clock. In that order, backpressure does not use up an event's life.
func (c *Client) enter(ctx context.Context) (now reading, err error) {
	if now, fresh := c.clock.read(); fresh && ctx.Err() == nil {
		select {
		case c.batcher.places <- struct{}{}:
			return now, nil
		default:
		}
	}
	ctx, cancel := c.bound(ctx)
	defer cancel()
	if err := c.acquire(ctx, c.batcher.places); err != nil {
		return now, err
	}
	if now, err = c.now(ctx); err != nil {
		<-c.batcher.places
	}
	return now, err
}

// acquire waits for room in a semaphore.
func (c *Client) acquire(ctx context.Context, semaphore chan<- struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
	case <-c.life.Done():
	}
	return c.interrupted(ctx)
}

func (c *Client) sendBatches() {
	s := c.newSender("any", batchEventsMax)
	for c.life.Err() == nil {
		calls := c.batcher.take(s)
		if len(calls) == 0 {
			select {
			case <-c.batcher.wake:
				s.reset()
			case <-c.life.Done():
			}
			continue
		}
		// The calls stay with this sender during its pause. Else the other one would repeat them at once.
		open, pause := s.send(c.life, calls)
		if pause {
			s.pause(c.life)
		}
		c.batcher.putBack(open)
	}
}

func (b *batcher) push(call *call) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		call.abort(ErrClosed)
		return
	}
	b.queue = append(b.queue, call)
	b.signal()
}

// close ends all calls. The senders must have stopped, so that the queue holds every open call.
func (b *batcher) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, call := range b.queue {
		call.abort(ErrClosed)
	}
	b.queue, b.closed = nil, true
}

// putBack returns calls to the front, where the next batch takes them together with newer ones.
func (b *batcher) putBack(calls []*call) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = slices.Insert(b.queue, 0, calls...)
}

// take removes the next batch from the queue, and drops the calls whose callers gave up.
func (b *batcher) take(s *sender) (calls []*call) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(calls) == 0 && len(b.queue) > 0 {
		n := s.fitting(b.queue)
		calls = openCalls(b.queue[:n])
		b.queue = slices.Delete(b.queue, 0, n)
	}
	if len(b.queue) > 0 {
		b.signal()
	}
	return calls
}

func (b *batcher) signal() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}
