package assize

import (
	"encoding/json"
	"math"
	"reflect"
	"testing"
)

func TestDecodeKeepsAllBits(t *testing.T) {
	type Base struct{ Balance uint64 }
	type state struct {
		Base
		ID     string
		Floor  *int64 `json:"lowest"`
		Quoted uint64 `json:",string"`
		List   []uint64
		Map    map[string]uint64
		Any    any
	}
	value := Value(`{"balance":"18446744073709551615","id":"9007199254740993","lowest":"-9223372036854775808","quoted":"5",
		"list":[1,"9007199254740993"],"map":{"a":"9007199254740993"},"any":9007199254740993,"future":"1"}`)
	var got state
	matches(t, value.Decode(&got), nil)
	floor := int64(math.MinInt64)
	want := state{
		Base{math.MaxUint64}, "9007199254740993", &floor, 5,
		[]uint64{1, 1<<53 + 1}, map[string]uint64{"a": 1<<53 + 1}, json.Number("9007199254740993"),
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestDecodeRefusesWhatDoesNotFit(t *testing.T) {
	for _, text := range []string{`"18446744073709551616"`, `"-1"`, `"1.5"`, `"ten"`, `""`} {
		var number uint64
		if err := Value(text).Decode(&number); err == nil {
			t.Errorf("%s became %d", text, number)
		}
	}
}

type deposit struct {
	Amount uint64 `json:"amount"`
}

func (deposit) AssizeDomain() string { return "bank" }

func TestATypedEventKeepsAllBits(t *testing.T) {
	prepared, err := encode(deposit{math.MaxUint64}, "")
	matches(t, err, nil)
	equal(t, prepared.Domain, "bank")
	equal(t, prepared.Event.String(), `{"amount":18446744073709551615}`)
}
