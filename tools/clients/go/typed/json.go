package typed

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/big"
	"reflect"

	"assize.example/assize"
)

// A List is a slice that is always an array in JSON. A plain slice would be null if it is nil, and base64 if it holds
// bytes.
type List[T any] []T

// MarshalJSON returns the array.
func (l List[T]) MarshalJSON() ([]byte, error) {
	items := make([]any, len(l))
	for i := range l {
		items[i] = &l[i]
	}
	return json.Marshal(items)
}

// UnmarshalJSON keeps all numbers exact.
func (l *List[T]) UnmarshalJSON(text []byte) error { return assize.Value(text).Decode((*[]T)(l)) }

// A BigInt is a number of 128 bits. Without an Int it is 0.
type BigInt struct{ *big.Int }

// MarshalJSON returns a string, because the server reads no bare number beyond 64 bits.
func (b BigInt) MarshalJSON() ([]byte, error) {
	if b.Int == nil {
		return []byte(`"0"`), nil
	}
	return json.Marshal(b.String())
}

// UnmarshalJSON reads a number or a string of digits.
func (b *BigInt) UnmarshalJSON(text []byte) error {
	b.Int = new(big.Int)
	return b.Int.UnmarshalJSON(bytes.Trim(text, `"`))
}

// Tagged returns the JSON of an object with one member.
func Tagged(tag string, body any) ([]byte, error) {
	name, _ := json.Marshal(tag) // A string always has a form in JSON.
	value, err := json.Marshal(body)
	text := append(make([]byte, 0, len(name)+len(value)+len("{:}")), '{')
	return append(append(append(append(text, name...), ':'), value...), '}'), err
}

// OneOf returns the JSON of the only field of a choice that is set.
func OneOf(fields ...any) ([]byte, error) {
	var set []any
	for _, field := range fields {
		if !reflect.ValueOf(field).IsZero() {
			set = append(set, field)
		}
	}
	if len(set) != 1 {
		return nil, errors.New("exactly one field of a choice must be set")
	}
	return json.Marshal(set[0])
}

// Members are those of a JSON object.
type Members map[string]assize.Value

// MembersOf returns nil if the JSON is no object.
func MembersOf(text []byte) (members Members) {
	if json.Unmarshal(text, &members) != nil {
		return nil
	}
	return members
}

// Has reports whether the JSON is an object with all these members.
func (m Members) Has(names ...string) bool {
	for _, name := range names {
		if _, found := m[name]; !found {
			return false
		}
	}
	return m != nil
}

// ErrUnknownChoice says that a value is newer than the generated file.
var ErrUnknownChoice = errors.New("the generated file does not know this value: generate it again")
