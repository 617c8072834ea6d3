package assize

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
)

// Query returns the response of a domain's query. One that its rules reject is an error.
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
			return c.exchange(ctx, r, &result)
		})
	}
	if err != nil {
		return queryResult{}, fmt.Errorf("assize: query %s: %w", query["domain"], err)
	}
	return result, nil
}
