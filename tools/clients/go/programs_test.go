package assize

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestInvalidTextIsMalformed(t *testing.T) {
	client := newReplica(t, script("applied")).connect(t)
	for sku, want := range map[string]string{"GR\xdcN": "not applied: malformed", "GR\ufffdN": "applied", `GR\ufffdN`: "applied"} {
		equal(t, endingOf(client.Submit(t.Context(), JSON("inventory", map[string]string{"item": sku}))), want)
	}
}

func TestASilentAddressOfANameIsLeftAndLogged(t *testing.T) {
	// The lost connection makes it dial again, so both addresses get a turn.
	replica := newReplica(t, script("cut", "applied"))
	_, port, _ := net.SplitHostPort(replica.Listener.Addr().String())
	silent, err := net.Listen("tcp", "127.0.0.2:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	var logged strings.Builder
	client := replica.connect(t, WithLogger(slog.New(slog.NewTextHandler(&logged, nil))), func(c *config) error {
		c.lookup = func(context.Context, string, string) ([]netip.Addr, error) {
			return []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.1")}, nil
		}
		return nil
	})
	equal(t, endingOf(client.Submit(t.Context(), ping)), "applied")
	client.Close()
	equal(t, strings.Contains(logged.String(), "a request failed"), true)
}
