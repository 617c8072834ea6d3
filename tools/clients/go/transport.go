package assize

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
)

// A pool holds the connections. It replaces its transport when a PEM file changes.
type pool struct {
	options []Option
	files   []string
	logger  *slog.Logger

	mu        sync.Mutex
	version   string
	transport *http.Transport
}

// current keeps the last good transport while a file is missing or half written.
func (p *pool) current() *http.Transport {
	version := versionOf(p.files)
	p.mu.Lock()
	defer p.mu.Unlock()
	if version != p.version {
		if config, err := configure(p.options); err != nil {
			p.logger.Warn("assize: cannot read the new certificates, and keeps the old ones", "error", err)
		} else {
			p.transport.CloseIdleConnections()
			p.version, p.transport = version, newTransport(config)
		}
	}
	return p.transport
}

func versionOf(files []string) (version string) {
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			version += fmt.Sprintln(info.ModTime().UnixNano(), info.Size())
		}
	}
	return version
}

// newTransport speaks only HTTP/1.1. There the transport reports a connection before it writes, in the caller's
// goroutine, and a flight relies on that.
func newTransport(config *config) *http.Transport {
	dialer := &roundRobin{lookup: config.lookup, turns: map[string]int{}}
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         dialer.dial,
		TLSHandshakeTimeout: silenceMax,
		DisableCompression:  true,
		MaxIdleConnsPerHost: readsMax + requestsMax,
		IdleConnTimeout:     quietMax,
	}
	if config.transport != nil {
		transport = config.transport.Clone()
	}
	if transport.TLSClientConfig = cmp.Or(config.tls, transport.TLSClientConfig); transport.TLSClientConfig != nil {
		transport.TLSClientConfig.NextProtos = nil
	}
	transport.TLSNextProto, transport.Protocols = nil, new(http.Protocols)
	transport.Protocols.SetHTTP1(true)
	return transport
}

// A roundRobin begins each connection with a name's next address, because a frozen replica still accepts connections.
type roundRobin struct {
	lookup lookup

	mu    sync.Mutex
	turns map[string]int
}

type lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)

func (r *roundRobin) dial(ctx context.Context, network, address string) (connection net.Conn, err error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	found, err := r.lookup(ctx, "ip", host)
	// A name server may rotate its answer too, and so undo the turn.
	slices.SortFunc(found, netip.Addr.Compare)
	r.mu.Lock()
	turn := r.turns[address]
	r.turns[address]++
	r.mu.Unlock()
	dialer := net.Dialer{Timeout: silenceMax}
	for i := range found {
		next := found[(turn+i)%len(found)].Unmap().String()
		if connection, err = dialer.DialContext(ctx, network, net.JoinHostPort(next, port)); err == nil {
			break
		}
	}
	return connection, err
}
