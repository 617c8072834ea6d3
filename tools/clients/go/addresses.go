package assize

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// addresses knows the replicas, and which one the client uses now. An address is a URL without a final slash.
type addresses struct {
	scheme   string
	hasToken bool
	logger   *slog.Logger

	mu sync.Mutex
	// all begins with the addresses that the caller gave. The learned ones follow.
	all     []string
	given   int
	current string
	// unfit has each address that failed since the last answer, and tells whether it does not lead to this cluster.
	unfit map[string]bool
	// failure is the last failure since the last answer.
	failure error
	// learnAt is when the client asks for the members again.
	learnAt time.Time
}

func newAddresses(urls []string, config *config) (*addresses, error) {
	if len(urls) == 0 {
		return nil, errors.New("give the URL of at least one replica")
	}
	a := &addresses{scheme: "http", hasToken: config.token != "", unfit: map[string]bool{}, logger: cmp.Or(config.logger, slog.Default())}
	anyHas := func(prefix string) bool {
		return slices.ContainsFunc(urls, func(u string) bool { return strings.HasPrefix(strings.ToLower(u), prefix) })
	}
	if config.tls != nil || anyHas("https://") || a.hasToken && !anyHas("http://") {
		a.scheme = "https"
	}
	for _, text := range urls {
		address, err := a.parse(text)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(a.all, address) {
			a.all = append(a.all, address)
		}
	}
	a.given = len(a.all)
	a.current = a.all[rand.N(a.given)]
	return a, nil
}

func (a *addresses) parse(text string) (string, error) {
	if !strings.Contains(text, "://") {
		text = a.scheme + "://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.ContainsAny(text, "?#") {
		// The text stays out of the message, because it may hold a password.
		return "", errors.New("each URL needs the form https://host:port or http://host:port")
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	switch {
	case u.Scheme != a.scheme:
		return "", fmt.Errorf("the URL %s must begin with %s://", text, a.scheme)
	case a.hasToken && a.scheme == "http" && !ip.IsLoopback() && u.Hostname() != "localhost":
		return "", fmt.Errorf("the URL %s would show the token to the network: use https", text)
	}
	return strings.TrimRight(u.String(), "/"), nil
}

func (a *addresses) pick() (address string, count int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.current, len(a.all)
}

// failed moves on to the next address, unless another call has done so. It reports whether to give up: each address
// has failed, and all the given ones are unfit.
func (a *addresses) failed(address string, err error) (hopeless bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	report := a.logger.Debug
	if a.failure == nil {
		report = a.logger.Warn
	}
	report("assize: a request failed", "address", address, "error", err)
	a.failure = fmt.Errorf("%s: %w", address, err)
	if a.current == address {
		a.current = a.all[(slices.Index(a.all, address)+1)%len(a.all)]
	}
	// The members may have changed, so the next answer shall prompt a look at them.
	a.learnAt = time.Time{}
	a.unfit[address] = isUnfit(err)
	isUntried := func(other string) bool { _, tried := a.unfit[other]; return !tried }
	return !slices.ContainsFunc(a.all, isUntried) && !slices.ContainsFunc(a.all[:a.given], func(given string) bool { return !a.unfit[given] })
}

// answered reports whether it is time to ask for the members.
func (a *addresses) answered() (learn bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failure = nil
	clear(a.unfit)
	if now := time.Now(); now.After(a.learnAt) {
		a.learnAt = now.Add(membersEvery)
		return true
	}
	return false
}

func (a *addresses) lastFailure() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.failure
}

// learn replaces the learned addresses. Each of members has the form host:port.
func (a *addresses) learn(members []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.all, a.learnAt = a.all[:a.given], time.Now().Add(membersEvery)
	for _, member := range members {
		// A replica that listens on all interfaces does not tell where to reach it.
		if bound, err := netip.ParseAddrPort(member); err == nil && bound.Addr().IsUnspecified() {
			continue
		}
		if address, err := a.parse(member); err == nil && !slices.Contains(a.all, address) {
			a.all = append(a.all, address)
		}
	}
	if !slices.Contains(a.all, a.current) {
		a.current = a.all[0]
	}
}

// learnMembers asks one replica for the addresses of all. A failure changes nothing, since the known ones still serve.
func (c *Client) learnMembers(address string) {
	ctx, cancel := context.WithTimeout(c.life, c.timeout)
	defer cancel()
	_ = c.whoami(ctx, request{address: address, path: "/v1/whoami", silence: silenceFirst})
}
