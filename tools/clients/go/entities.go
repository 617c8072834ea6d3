package assize

import (
	"context"
	"fmt"
	"iter"
	"net/url"
)

// An Entity is a name with its state.
type Entity struct {
	// Name is what the domain calls the entity, such as "account:alice".
	Name string `json:"entity"`
	// State is nil if the state has no form in JSON, or if a change removed the entity.
	State Value `json:"state"`
	// Bytes is the state in the domain's layout. It is nil only if a change removed the entity.
	Bytes []byte `json:"state_bytes"`
}

// Get reads an entity. The state includes every event that was answered before the call. If the entity does not
// exist, the error matches [ErrNotFound].
func (c *Client) Get(ctx context.Context, domain, name string) (Entity, error) {
	return c.Read(ctx, domain, name, Linearizable)
}

// A Consistency says how fresh a read is, and how sure.
type Consistency string

// The consistencies of [Client.Read].
const (
	Linearizable Consistency = "linearizable" // It sees every event that was answered.
	Local        Consistency = "local"        // It may lag, and needs no leader.
	Verified     Consistency = "verified"     // Several replicas compute it.
)

// Read is [Client.Get] with a consistency of your choice.
func (c *Client) Read(ctx context.Context, domain, name string, consistency Consistency) (Entity, error) {
	var entity Entity
	path := "/v1/entities/" + url.PathEscape(domain) + "/" + url.PathEscape(name)
	if consistency != Linearizable {
		path += "?consistency=" + url.QueryEscape(string(consistency))
	}
	err := c.read(ctx, path, func(ctx context.Context, r request) error {
		entity = Entity{}
		return c.exchange(ctx, r, &entity)
	})
	if err != nil {
		return Entity{}, fmt.Errorf("assize: get %q of %s: %w", name, domain, err)
	}
	return entity, nil
}

// A ListOption narrows [Client.List].
type ListOption func(*listing)

// Kind lists only the entities of one kind, such as "account".
func Kind(kind string) ListOption { return func(l *listing) { l.query.Set("kind", kind) } }

// Of lists only the entities that belong to the named entity.
func Of(owner string) ListOption { return func(l *listing) { l.query.Set("of", owner) } }

// List yields a domain's entities in no order. An error ends the sequence. The client's timeout applies to each page.
//
// The list is no snapshot. It has each entity once that exists from its start to its end.
func (c *Client) List(ctx context.Context, domain string, options ...ListOption) iter.Seq2[Entity, error] {
	return func(yield func(Entity, error) bool) {
		l := listing{client: c, path: "/v1/entities/" + url.PathEscape(domain), query: url.Values{}}
		for _, option := range options {
			option(&l)
		}
		for {
			entities, err := l.nextPage(ctx)
			if err != nil {
				yield(Entity{}, fmt.Errorf("assize: list %s: %w", domain, err))
				return
			}
			for _, entity := range entities {
				if !yield(entity, nil) {
					return
				}
			}
			if l.from == "" {
				return
			}
		}
	}
}

// A listing walks over the pages.
type listing struct {
	client *Client
	path   string
	query  url.Values
	from   string
}

func (l *listing) nextPage(ctx context.Context) ([]Entity, error) {
	var page struct {
		Entities []Entity `json:"entities"`
		Next     string   `json:"next"`
	}
	if l.from != "" {
		l.query.Set("from", l.from)
	}
	path := l.path
	if len(l.query) > 0 {
		path += "?" + l.query.Encode()
	}
	err := l.client.read(ctx, path, func(ctx context.Context, r request) error {
		page.Entities, page.Next = nil, ""
		return l.client.exchange(ctx, r, &page)
	})
	l.from = page.Next
	return page.Entities, err
}

// read runs the attempts of one read within the timeout, and within the limit of concurrent reads.
func (c *Client) read(ctx context.Context, path string, attempt func(context.Context, request) error) error {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	if err := c.acquire(ctx, c.reads); err != nil {
		return err
	}
	defer func() { <-c.reads }()
	return c.retry(ctx, path, func(r request) error { return attempt(ctx, r) })
}
