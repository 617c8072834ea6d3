package assize

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptrace"
	"time"
)

// Query returns the response of a domain's query. One that its rules reject is an error.
//
// If a replica has the query and never answers, the error is a [*Problem] that says query_lost. No other replica is
// asked then, because the query may have stopped that one.
func (c *Client) Query(ctx context.Context, query Event, consistency Consistency) (Value, error) {
	domain, event, err := encodeSingle(query)
	if err != nil {
		return nil, fmt.Errorf("assize: query: %w", err)
	}
	result, err := c.ask(ctx, map[string]any{"domain": domain, "event": event, "consistency": consistency})
	return result.Response, err
}

// A Range says which part of an index [Client.Scan] yields.
type Range struct {
	// Index is the name of the index.
	Index string `json:"index"`
	// Kind is its kind of entity, if several have an index of that name.
	Kind string `json:"kind,omitempty"`
	// Equal has a value for each field of the index's `equal`.
	Equal []any `json:"equal,omitempty"`
	// After says that the first fields of its `order` lie above these.
	After []any `json:"after,omitempty"`
	// Until says that they do not lie above these. In both, a date such as "2026-12-31" is the end of that day in UTC.
	Until []any `json:"until,omitempty"`
	// Reverse puts the last one first.
	Reverse bool `json:"reverse,omitempty"`
	// Limit is the most entities, or 0 for all.
	Limit int `json:"limit,omitempty"`
}

// Scan yields entities in the order of an index. Each page holds at one position. An error ends the sequence.
func (c *Client) Scan(ctx context.Context, domain string, part Range) iter.Seq2[Entity, error] {
	return func(yield func(Entity, error) bool) {
		scan := struct {
			Range
			From string `json:"from,omitempty"`
		}{Range: part}
		for {
			page, err := c.ask(ctx, map[string]any{"domain": domain, "scan": scan})
			if err != nil {
				yield(Entity{}, err)
				return
			}
			for _, entity := range page.Entities {
				if !yield(entity, nil) || scan.Limit == 1 {
					return
				}
				scan.Limit = max(scan.Limit-1, 0)
			}
			if scan.From = page.Next; page.Next == "" {
				return
			}
		}
	}
}

type queryResult struct {
	Response Value    `json:"response"`
	Entities []Entity `json:"entities"`
	Next     string   `json:"next"`
}

func (c *Client) ask(ctx context.Context, query map[string]any) (result queryResult, err error) {
	body, err := json.Marshal(query)
	if err == nil {
		err = c.read(ctx, "/v1/queries", func(ctx context.Context, r request) error {
			result, r.body = queryResult{}, body
			if _, runsRules := query["event"]; runsRules {
				return c.exchangeOnce(ctx, r, &result)
			}
			return c.exchange(ctx, r, &result)
		})
	}
	if err != nil {
		return queryResult{}, fmt.Errorf("assize: query %s: %w", query["domain"], err)
	}
	return result, nil
}

// exchangeOnce turns a failure into a refusal, which ends the retries, if the replica may have begun to run the query.
func (c *Client) exchangeOnce(ctx context.Context, r request, result *queryResult) error {
	hasLeft := false
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { hasLeft = true }})
	r.silence = max(r.silence, querySilence)
	began := time.Now()
	err := c.exchange(ctx, r, result)
	status := httpStatus(err)
	isBroken := status == 0 || status == http.StatusBadGateway
	isOpen := status == http.StatusGatewayTimeout || isBroken && time.Since(began) >= queryStopsNobodyWithin
	if err == nil || !hasLeft || !isOpen || isUnfit(err) || c.interrupted(ctx) != nil {
		return err
	}
	c.addresses.failed(r.address, err)
	return &Problem{
		StatusCode: http.StatusUnprocessableEntity,
		Type:       problemPrefix + "query-failed",
		Title:      "Query failed",
		Detail:     fmt.Sprintf("%s (%s: %v)", queryLost, r.address, err),
	}
}

// A replica that a query stops keeps its connections for longer than this.
const queryStopsNobodyWithin = 2 * time.Second

const (
	// A query is sent once, so it must outlast an election.
	querySilence = 10 * time.Second
	queryLost    = "query_lost: the replica did not answer. The query may have stopped it, so no other replica was asked"
)
