package assize

import (
	"context"
	"slices"
	"sync"
)

// A batcher holds the calls that wait for a request. No timer delays them: a batch is what arrived while all senders
// were busy.
type batcher struct {
	// places has an element for each caller that is admitted.
	places chan struct{}
	// wake has an element if the queue may have grown.
	wake chan struct{}

	mu    sync.Mutex
	queue []*call
}

func (c *Client) startBatcher() {
	c.batcher.places = make(chan struct{}, queuedMax)
	c.batcher.wake = make(chan struct{}, 1)
	for range requestsMax {
		c.spawn(c.sendBatches)
	}
}

// await queues a call, and returns when it has ended or the caller must give up.
func (c *Client) await(ctx context.Context, call *call) error {
	if err := c.acquire(ctx, c.batcher.places); err != nil {
		return err
	}
	defer func() { <-c.batcher.places }()
	// The event's life begins only now, so that backpressure does not use it up.
	now, err := c.now(ctx)
	if err != nil {
		return err
	}
	if call.fix(now); call.hasEnded() {
		return nil
	}
	c.batcher.push(call)
	select {
	case <-call.done:
		return nil
	case <-ctx.Done():
	case <-c.life.Done():
	}
	return c.interrupted(ctx)
}

// acquire waits for room in a semaphore.
func (c *Client) acquire(ctx context.Context, semaphore chan<- struct{}) error {
	// The short select is much cheaper than the long one.
	select {
	case semaphore <- struct{}{}:
		return nil
	default:
	}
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
		if pause && s.pause(c.life) != nil {
			return
		}
		c.batcher.putBack(open)
	}
}

func (b *batcher) push(call *call) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, call)
	b.signal()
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
