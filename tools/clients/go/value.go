package assize

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// A Value is JSON in a domain's notation: an event, a response or a state. JSON's null is a nil Value.
type Value []byte

// Decode stores the value in target as [json.Unmarshal] does, and keeps all numbers exact.
//
// The server writes a whole number beyond 2^53 - 1 as a string. Decode reads both forms into an integer such as uint64.
// In an interface value, a bare number becomes a [json.Number] and a string stays a string.
func (v Value) Decode(target any) error {
	err := decodeExactly(v.orNull(), target)
	var mismatch *json.UnmarshalTypeError
	if !errors.As(err, &mismatch) {
		return err
	}
	var tree any
	if err := decodeExactly(v.orNull(), &tree); err != nil {
		return err
	}
	text, err := json.Marshal(unquoteIntegers(tree, reflect.TypeOf(target)))
	if err != nil {
		return err
	}
	return decodeExactly(text, target)
}

// String returns the JSON.
func (v Value) String() string { return string(v.orNull()) }

// MarshalJSON returns the JSON unchanged.
func (v Value) MarshalJSON() ([]byte, error) { return v.orNull(), nil }

// UnmarshalJSON keeps a copy of text.
func (v *Value) UnmarshalJSON(text []byte) error {
	if *v = nil; string(text) != "null" {
		*v = bytes.Clone(text)
	}
	return nil
}

func (v Value) orNull() []byte {
	if len(v) == 0 {
		return []byte("null")
	}
	return v
}

func decodeExactly(text []byte, target any) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(target)
}

// unquoteIntegers turns a string of digits into a number wherever the target wants an integer. Only the type can tell:
// an id may consist of digits, too.
func unquoteIntegers(tree any, target reflect.Type) any {
	for target.Kind() == reflect.Pointer {
		target = target.Elem()
	}
	if reflect.PointerTo(target).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		// Its fields say nothing of its JSON.
		return tree
	}
	kind := target.Kind()
	switch node := tree.(type) {
	case string:
		if kind >= reflect.Int && kind <= reflect.Uint64 && integerPattern.MatchString(node) {
			return json.Number(node)
		}
	case []any:
		if kind == reflect.Slice || kind == reflect.Array {
			for i, element := range node {
				node[i] = unquoteIntegers(element, target.Elem())
			}
		}
	case map[string]any:
		for name, member := range node {
			if inner := memberType(target, name); inner != nil {
				node[name] = unquoteIntegers(member, inner)
			}
		}
	}
	return tree
}

// memberType returns the type that receives a member of an object, or nil if the member must stay as it is.
func memberType(target reflect.Type, name string) reflect.Type {
	if target.Kind() == reflect.Map {
		return target.Elem()
	}
	if target.Kind() != reflect.Struct {
		return nil
	}
	var folded reflect.Type
	for _, field := range reflect.VisibleFields(target) {
		tag := strings.Split(field.Tag.Get("json"), ",")
		if tag[0] == "" {
			tag[0] = field.Name
		}
		switch {
		case !field.IsExported() || slices.Contains(tag[1:], "string"):
		case tag[0] == name:
			return field.Type
		case folded == nil && strings.EqualFold(tag[0], name):
			folded = field.Type
		}
	}
	return folded
}

var integerPattern = regexp.MustCompile(`^-?(0|[1-9][0-9]*)$`)
