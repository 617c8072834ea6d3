package assize

import (
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"time"
)

// A failover counts the attempts of one piece of work. It says where the next one goes, and how long it may be silent.
type failover struct {
	client *Client
	// tried counts the attempts in this round over all addresses.
	tried, round int
}

// next returns a request for the address that the client uses now.
func (f *failover) next(path string) request {
	address, count := f.client.addresses.pick()
	if f.tried >= count {
		f.tried, f.round = 0, f.round+1
	}
	f.tried++
	return request{address: address, path: path, silence: doubled(f.client.silence, f.round, silenceMax)}
}

func (f *failover) reset() { f.tried, f.round = 0, 0 }

// judge records how an attempt ended, and reports whether another address is worth a try.
func (f *failover) judge(ctx context.Context, address string, err error) (retry bool) {
	c := f.client
	switch {
	case err == nil || isRefusal(err) && !isUnfit(err):
		if c.addresses.answered() && !errors.Is(err, ErrDenied) {
			c.spawn(func() { c.learnMembers(address) })
		}
		return false
	case errors.Is(ctx.Err(), context.Canceled) || c.life.Err() != nil:
		// The replica is not to blame. A deadline does count, or short calls would never leave a frozen replica.
		return true
	}
	return !c.addresses.failed(address, err)
}

// pause waits for a random time, so that the clients of a failed replica do not arrive at the next one together.
func (f *failover) pause(ctx context.Context) {
	timer := time.NewTimer(rand.N(doubled(pauseFirst, f.round, pauseMax)))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-f.client.life.Done():
	}
}

// retry repeats an attempt until it succeeds, a replica refuses it, or the call must end.
func (c *Client) retry(ctx context.Context, path string, attempt func(request) error) error {
	f := failover{client: c}
	for ; ; f.pause(ctx) {
		if err := c.interrupted(ctx); err != nil {
			return err
		}
		r := f.next(path)
		if err := attempt(r); !f.judge(ctx, r.address, err) {
			return err
		}
	}
}

func doubled(first time.Duration, times int, most time.Duration) time.Duration {
	return min(first<<min(times, 10), most)
}

// isRefusal reports whether a server has said that it did nothing, and that the same request would fail again.
func isRefusal(err error) bool {
	status := httpStatus(err)
	return status/100 == 4 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
}

// isUnfit reports whether an address leads to something that will never serve this client.
func isUnfit(err error) bool {
	var certificate *tls.CertificateVerificationError
	var plain tls.RecordHeaderError
	var network *net.OpError
	// The package tls reports an alert of the peer, such as a refused identity, only in this form.
	isAlert := errors.As(err, &network) && network.Op == "remote error"
	return isAlert || errors.As(err, &certificate) || errors.As(err, &plain) || errors.Is(err, errStranger) ||
		errors.Is(err, ErrAnotherCluster) || httpStatus(err) == http.StatusMisdirectedRequest
}
