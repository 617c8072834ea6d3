package assize

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

// An Option configures a [Client].
type Option func(*config) error

type config struct {
	timeout time.Duration
	silence time.Duration
	token   string
	tls     *tls.Config
	// files are the PEM files that the options have read.
	files     []string
	discovers bool
	header    http.Header
	transport *http.Transport
	logger    *slog.Logger
	lookup    lookup
}

func configure(options []Option) (*config, error) {
	c := &config{timeout: timeoutDefault, silence: silenceFirst, discovers: true, header: http.Header{}}
	c.logger, c.lookup = slog.Default(), net.DefaultResolver.LookupNetIP
	for _, option := range options {
		if err := option(c); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// WithoutDiscovery keeps the client to the given addresses, such as that of a proxy.
func WithoutDiscovery() Option {
	return func(c *config) error { c.discovers = false; return nil }
}

// WithHeader adds a header to each request.
func WithHeader(name, value string) Option {
	return func(c *config) error { c.header.Add(name, value); return nil }
}

// WithTransport uses a copy of base for the connections, with HTTP/1.1.
func WithTransport(base *http.Transport) Option {
	return func(c *config) error { c.transport = base; return nil }
}

// WithLogger reports retries to logger. The default is [slog.Default].
func WithLogger(logger *slog.Logger) Option {
	return func(c *config) error { c.logger = cmp.Or(logger, c.logger); return nil }
}

// WithTimeout sets how long a call may take if its context has no deadline. The default is 30 seconds.
func WithTimeout(timeout time.Duration) Option {
	return func(c *config) error {
		if timeout <= 0 {
			return fmt.Errorf("the timeout is %v, and must be positive", timeout)
		}
		c.timeout = timeout
		return nil
	}
}

// WithToken identifies the client by a bearer token. It needs https, unless the address is a loopback address.
func WithToken(token string) Option {
	return func(c *config) error {
		c.token = strings.TrimSpace(token)
		if c.token == "" || strings.ContainsFunc(c.token, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return errors.New("the token is empty, or has a character that a header cannot carry")
		}
		return nil
	}
}

// WithCAFile trusts the certificates in a PEM file, in place of those of the system.
func WithCAFile(path string) Option {
	return func(c *config) error {
		c.files = append(c.files, path)
		pem, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("read the CA file: %w", err)
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(pem) {
			return fmt.Errorf("the CA file %s has no certificate", path)
		}
		c.secure().RootCAs = roots
		return nil
	}
}

// WithIdentityFile identifies the client by a PEM file that holds its private key and its chain of certificates.
// Without [WithCAFile], the client trusts the authorities in this file, or the system's if it has none.
func WithIdentityFile(path string) Option {
	return func(c *config) error {
		c.files = append(c.files, path)
		identity, err := tls.LoadX509KeyPair(path, path)
		if err != nil {
			return fmt.Errorf("read the identity file %s: %w", path, err)
		}
		c.secure().Certificates = []tls.Certificate{identity}
		if c.tls.RootCAs == nil {
			c.tls.RootCAs = authoritiesIn(identity)
		}
		return nil
	}
}

func authoritiesIn(identity tls.Certificate) (roots *x509.CertPool) {
	for _, der := range identity.Certificate {
		if certificate, err := x509.ParseCertificate(der); err == nil && certificate.IsCA {
			roots = cmp.Or(roots, x509.NewCertPool())
			roots.AddCert(certificate)
		}
	}
	return roots
}

// WithTLSConfig uses a copy of base for TLS. Put it before [WithCAFile] and [WithIdentityFile], which add to it.
func WithTLSConfig(base *tls.Config) Option {
	return func(c *config) error {
		if c.tls != nil {
			return errors.New("the option WithTLSConfig must come before the other TLS options")
		}
		c.tls = base.Clone()
		c.secure().NextProtos = nil
		return nil
	}
}

func (c *config) secure() *tls.Config {
	if c.tls == nil {
		c.tls = &tls.Config{}
	}
	return c.tls
}
