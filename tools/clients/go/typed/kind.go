// Package typed has what the files of `assizectl generate` build on.
package typed

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"assize.example/assize"
)

// A Kind is a kind of entity. ID is what events name such an entity by, and State is the type of its states.
type Kind[ID, State any] struct {
	Domain, Kind string
	// Prefix and an id make an entity's name.
	Prefix string
}

// An Entity is a name with its typed state.
type Entity[State any] struct {
	Name  string
	State State
}

// Name returns the name of an entity, such as "account:alice".
func (k Kind[ID, State]) Name(id ID) string { return fmt.Sprint(k.Prefix, id) }

// Get does [assize.Client.Get], and decodes the state.
func (k Kind[ID, State]) Get(ctx context.Context, client *assize.Client, id ID) (state State, err error) {
	return k.Read(ctx, client, id, assize.Linearizable)
}

// Read does [assize.Client.Read], and decodes the state.
func (k Kind[ID, State]) Read(ctx context.Context, client *assize.Client, id ID, consistency assize.Consistency) (state State, err error) {
	name := k.Name(id)
	// The replica would read a bare SKU such as 85123A as a hexadecimal id, and call it absent.
	if (k.Domain == "inventory" || k.Domain == "telemetry") && !strings.Contains(name, ":") && len(name) != 32 {
		return state, fmt.Errorf("assize: %q is not a whole name, such as sku:WAREHOUSE:SKU", name)
	}
	entity, err := client.Read(ctx, k.Domain, name, consistency)
	if err == nil {
		err = entity.State.Decode(&state)
	}
	return state, err
}

// List does [assize.Client.List] for this kind, and decodes the states. An error ends the sequence.
func (k Kind[ID, State]) List(ctx context.Context, client *assize.Client, options ...assize.ListOption) iter.Seq2[Entity[State], error] {
	options = append(slices.Clip(options), assize.Kind(k.Kind))
	return decoded[State](client.List(ctx, k.Domain, options...))
}

// Scan does [assize.Client.Scan] for this kind, and decodes the states. An error ends the sequence.
func (k Kind[ID, State]) Scan(ctx context.Context, client *assize.Client, part assize.Range) iter.Seq2[Entity[State], error] {
	part.Kind = k.Kind
	return decoded[State](client.Scan(ctx, k.Domain, part))
}

func decoded[State any](entities iter.Seq2[assize.Entity, error]) iter.Seq2[Entity[State], error] {
	return func(yield func(Entity[State], error) bool) {
		for plain, err := range entities {
			entity := Entity[State]{Name: plain.Name}
			if err == nil {
				err = plain.State.Decode(&entity.State)
			}
			if !yield(entity, err) || err != nil {
				return
			}
		}
	}
}
