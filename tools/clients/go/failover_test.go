package assize

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestSilenceLeadsToALearnedMember(t *testing.T) {
	healthy, frozen := newReplica(t, script("applied")), newReplica(t, script("hang"))
	frozen.peers = fmt.Sprintf("%q", strings.TrimPrefix(healthy.URL, "http://"))
	client := frozen.connect(t, func(c *config) error { c.silence = 50 * time.Millisecond; return nil })
	equal(t, endingOf(client.Submit(t.Context(), ping)), "applied")
}

func TestSilenceDoublesEachRound(t *testing.T) {
	addresses, _ := newAddresses([]string{"a:1", "b:1"}, &config{})
	f := failover{client: &Client{addresses: addresses, silence: silenceFirst}}
	for _, seconds := range []time.Duration{2, 2, 4, 4, 8, 8, 16, 16, 32, 32, 32} {
		equal(t, f.next("").silence, seconds*time.Second)
	}
}

func TestLearningKeepsTheGivenAddresses(t *testing.T) {
	addresses, _ := newAddresses([]string{"https://a:1/"}, &config{})
	addresses.learn([]string{"gone:1"})
	addresses.failed("https://a:1", errSilent)
	addresses.learn([]string{"a:1", "b:1", "0.0.0.0:1", "http://plain:1", ""})
	equal(t, fmt.Sprint(addresses.all), "[https://a:1 https://b:1]")
	equal(t, addresses.current, "https://a:1")
}

func TestUnsafeAddressesAreRefused(t *testing.T) {
	for _, test := range []struct {
		urls   []string
		config config
	}{
		{nil, config{}},
		{[]string{"ftp://a:1"}, config{}},
		{[]string{"http://user:secret@a:1"}, config{}},
		{[]string{"https://a:1", "http://b:1"}, config{}},
		{[]string{"http://a:1"}, config{token: "t"}},
		{[]string{"http://a:1"}, config{tls: &tls.Config{}}},
	} {
		if _, err := newAddresses(test.urls, &test.config); err == nil {
			t.Errorf("%v was accepted", test.urls)
		}
	}
}

func TestAnUntrustedCertificateEndsTheCall(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	_, err := Connect(t.Context(), []string{server.URL})
	var untrusted *tls.CertificateVerificationError
	equal(t, errors.As(err, &untrusted), true)
}

func TestAnAnswerOfAnotherClusterDoesNotCount(t *testing.T) {
	client := newReplica(t, func(w http.ResponseWriter, r *http.Request, n int, events []Prepared) {
		equal(t, r.Header.Get(clusterHeader), testCluster)
		w.Header().Set(clusterHeader, strings.Repeat("f", 32))
		script("applied")(w, r, n, events)
	}).connect(t)
	answer, err := client.Submit(t.Context(), ping)
	equal(t, endingOf(answer, err), "unknown")
	matches(t, err, ErrAnotherCluster)
}

func TestTheClockAgesAndGoesStale(t *testing.T) {
	var k clock
	k.observe(http.Header{clusterHeader: {testCluster}, timeHeader: {testTime}})
	k.setKeysLive(time.Hour)
	k.heard = k.heard.Add(-10 * time.Second)
	r, _ := k.read()
	equal(t, r.since >= "2001-02-03T04:05:16", true)
	k.heard = k.heard.Add(-quietMax)
	_, fresh := k.read()
	equal(t, fresh, false)
}
