package value

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"
)

type ring struct{ Next *ring }

type cached struct {
	ID    int
	Cache string `json:"-"`
}

// byID has a method Equal that must not excuse the loss of a field.
type byID struct {
	ID     int
	secret int
}

func (a byID) Equal(b byID) bool { return a.ID == b.ID }

type twins struct {
	inner
	other
}

type (
	inner struct{ Name string }
	other struct{ Name string }
)

type panicky struct{}

func (panicky) MarshalJSON() ([]byte, error) { panic("no") }
func (panicky) MarshalCBOR() ([]byte, error) { panic("no") }

func errOf[T any](f Format, v T) error {
	_, err := Marshal(f, v)
	return err
}

func TestRefusals(t *testing.T) {
	cycle := &ring{}
	cycle.Next = cycle
	selfMap := map[string]any{}
	selfMap["self"] = selfMap
	var nilSlice []int

	for _, f := range []Format{Exact, OfMap, OfPool} {
		for want, err := range map[string]error{
			"*value.ring":             errOf(f, cycle),
			"map[string]interface {}": errOf(f, selfMap),
			"its part [1].secret":     errOf(f, []byID{{1, 0}, {1, 2}}),
			"value.twins":             errOf(f, twins{inner{"a"}, other{"b"}}),
			"panicked":                errOf(f, panicky{}),
			"*[]int":                  errOf(f, &nilSlice),
			"func()":                  errOf(f, func() {}),
			"the type uint":           errOf[any](Format{First: JSON, Loose: f.Loose}, uint(1700000000123457000)),
			"the type int64":          errOf[any](Format{First: JSON, Loose: f.Loose}, int64(1<<60+1)),
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%+v: got %v, want an error with %q", f, err, want)
			}
		}
	}
	if err := errOf[any](Exact, 7); err == nil {
		t.Error("an int in an interface may become a float64 in the exact format")
	}
}

// TestReleasedEncodings checks that what earlier releases encode correctly keeps its bytes.
func TestReleasedEncodings(t *testing.T) {
	now := time.Now()
	for _, v := range []any{
		7, "text", []byte{0xff}, now, &cached{ID: 1, Cache: "c"}, []int{}, inner{"a"},
		map[string]any{"count": 3, "at": now, "inner": inner{"a"}, "list": []int{1}}, map[time.Time]int{now.UTC(): 1},
	} {
		wantJSON, _ := json.Marshal(v)
		if got, err := Marshal(OfMap, v); err != nil || !bytes.Equal(got, wantJSON) {
			t.Errorf("a map sends %#v as %q, %v", v, got, err)
		}
		if _, err := Encode(OfPool, v); err != nil {
			t.Errorf("a pool does not send %#v as CBOR: %v", v, err)
		}
	}
}

type stamp time.Time

func (s stamp) MarshalJSON() ([]byte, error)     { return time.Time(s).MarshalJSON() }
func (s *stamp) UnmarshalJSON(data []byte) error { return (*time.Time)(s).UnmarshalJSON(data) }

func TestTypesThatEncodeThemselves(t *testing.T) {
	for _, f := range []Format{Exact, OfMap, OfPool} {
		if err := errOf(f, stamp(time.Now())); err != nil {
			t.Errorf("%+v: %v", f, err)
		}
	}
	type event struct {
		Missing, Spaced json.RawMessage
		Fields          map[string]any
	}
	if _, err := Encode(OfMap, event{Spaced: []byte(`[ "<" ]`), Fields: map[string]any{"n": 1}}); err != nil {
		t.Error(err)
	}
}

func TestUnknownFields(t *testing.T) {
	for _, first := range []Notation{JSON, CBOR} {
		data, _ := Marshal(Format{First: first}, byID{ID: 1})
		if _, err := Unmarshal[inner](Format{First: first}, data); err == nil || !strings.Contains(err.Error(), "value.inner") {
			t.Errorf("a field was dropped: %v", err)
		}
		if _, err := Unmarshal[inner](Format{First: first, Loose: true}, data); err != nil {
			t.Error(err)
		}
	}
}

func TestNarrowerReceiverRoundsNothing(t *testing.T) {
	type narrow struct {
		X     float32 `json:",omitempty"`
		Added int
	}
	for _, f := range []Format{Exact, {First: CBOR}} {
		for x, fits := range map[int]bool{0: true, 100_000_000: true, 1 << 24: true, 1<<24 + 1: false} {
			data, err := Marshal(f, []struct{ X int }{{x}})
			if err != nil {
				t.Fatal(err)
			}
			got, err := Unmarshal[[]narrow](f, data)
			if (err == nil) != fits || fits && int(got[0].X) != x {
				t.Errorf("notation %d: %d arrives as %v, %v", f.First, x, got, err)
			}
		}
	}
}

func TestShow(t *testing.T) {
	type hook struct {
		Body  json.RawMessage
		Name  string
		Rates map[inner][]float64
		Meta  map[string]any
	}
	odd := hook{[]byte(`{"a": 1}`), "caf\xe9", map[inner][]float64{{"k"}: {math.NaN(), 2}}, map[string]any{"m": map[string]any{"n": nil}}}
	for want, v := range map[string]hook{
		`{"Body":"MQ==","Name":"\ufffd","Rates":null,"Meta":null}`:                                           {Body: []byte("1"), Name: "\xff"},
		`{"Body":{"a":1},"Name":"caf\ufffd","Rates":{"{\"Name\":\"k\"}":["NaN",2]},"Meta":{"m":{"n":null}}}`: odd,
	} {
		data, err := Marshal(Exact, v)
		if err != nil {
			t.Fatal(err)
		}
		text, err := Show(data)
		var got, wanted map[string]any
		if err := errors.Join(err, json.Unmarshal(text, &got), json.Unmarshal([]byte(want), &wanted)); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, wanted) {
			t.Errorf("got %s, want %s", text, want)
		}
	}
}
