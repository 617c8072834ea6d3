package assize

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// A clock estimates the leader's time, and knows whose time that is. The time of day on this host plays no part in an
// event's deadline, because it may be wrong.
type clock struct {
	mu sync.Mutex
	// cluster never changes after the first answer.
	cluster string
	// leader is the last time that a replica told, and heard is when that answer came.
	leader, heard time.Time
	// keysLive is zero while the client must ask for it.
	keysLive time.Duration
	// last is the reading that was made at readAt. A burst of events shares it, which saves formatting the times.
	last   reading
	readAt time.Time
	// inquiry is the question to /v1/whoami that is under way.
	inquiry *inquiry
}

// An inquiry lets all waiting calls share one request.
type inquiry struct {
	done chan struct{}
	err  error
}

// A reading has what the clock gives to a new event.
type reading struct {
	cluster, since, deadline string
}

// now reads the clock. It asks a replica first if the estimate is missing or old.
func (c *Client) now(ctx context.Context) (reading, error) {
	for {
		if err := c.interrupted(ctx); err != nil {
			return reading{}, err
		}
		if r, fresh := c.clock.read(); fresh {
			return r, nil
		}
		inquiry := c.inquire()
		select {
		case <-inquiry.done:
			// This call may have more time than the inquiry had.
			if inquiry.err != nil && !errors.Is(inquiry.err, context.DeadlineExceeded) {
				return reading{}, inquiry.err
			}
		case <-ctx.Done():
		case <-c.life.Done():
		}
	}
}

func (c *Client) inquire() *inquiry {
	c.clock.mu.Lock()
	defer c.clock.mu.Unlock()
	if c.clock.inquiry != nil {
		return c.clock.inquiry
	}
	inquiry := &inquiry{done: make(chan struct{})}
	c.clock.inquiry = inquiry
	c.spawn(func() {
		ctx, cancel := context.WithTimeout(c.life, timeoutDefault)
		defer cancel()
		inquiry.err = c.retry(ctx, "/v1/whoami", func(r request) error { return c.whoami(ctx, r) })
		c.clock.mu.Lock()
		defer c.clock.mu.Unlock()
		c.clock.inquiry = nil
		close(inquiry.done)
	})
	return inquiry
}

func (c *Client) whoami(ctx context.Context, r request) error {
	var answer struct {
		KeysLiveMS int64    `json:"keys_live_ms"`
		Addresses  []string `json:"addresses"`
	}
	if err := c.exchange(ctx, r, &answer); err != nil {
		return err
	}
	if c.discovers && len(answer.Addresses) > 0 {
		c.addresses.learn(answer.Addresses)
	}
	c.clock.setKeysLive(time.Duration(min(answer.KeysLiveMS, 2*eventLifeMax.Milliseconds())) * time.Millisecond)
	if _, fresh := c.clock.read(); !fresh {
		return errors.New("the replica does not tell the leader's time")
	}
	return nil
}

func (k *clock) read() (r reading, fresh bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	age := now.Sub(k.heard)
	// The monotonic clock may stand still while the host sleeps. The time of day then shows the gap.
	ageByDay := now.Round(0).Sub(k.heard.Round(0)).Abs()
	if k.keysLive <= 0 || age >= quietMax || ageByDay >= quietMax {
		return reading{}, false
	}
	if now.Sub(k.readAt) > readingAgeMax {
		const layout = "2006-01-02T15:04:05.000000000Z"
		since := k.leader.Add(age)
		deadline := since.Add(min(eventLifeMax, k.keysLive/2))
		k.last, k.readAt = reading{k.cluster, since.Format(layout), deadline.Format(layout)}, now
	}
	return k.last, true
}

// observe takes the cluster and the time from the head of an answer. It refuses an answer of another cluster.
func (k *clock) observe(header http.Header) error {
	cluster := header.Get(clusterHeader)
	if cluster == "" {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cluster != "" && k.cluster != cluster {
		return anotherCluster("the address", cluster, k.cluster)
	}
	k.cluster = cluster
	if leader, err := time.Parse(time.RFC3339Nano, header.Get(timeHeader)); err == nil {
		k.leader, k.heard = leader.UTC(), time.Now()
	}
	return nil
}

func (k *clock) setKeysLive(keysLive time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.keysLive, k.readAt = keysLive, time.Time{}
}

// distrust makes the next call ask a replica first.
func (k *clock) distrust() { k.setKeysLive(0) }

func (k *clock) clusterID() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.cluster
}

func (k *clock) hasPassed(deadline string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	at, err := time.Parse(time.RFC3339Nano, deadline)
	return err != nil || k.leader.Add(time.Since(k.heard)).After(at)
}

func anotherCluster(what, its, ours string) error {
	return fmt.Errorf("%s belongs to %w: %s, not %s", what, ErrAnotherCluster, its, ours)
}
