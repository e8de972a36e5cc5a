package value

import (
	"encoding/hex"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"
)

const latin1 = "caf\xe9.txt"

// viaText has correct methods, whose text need not be UTF-8.
type viaText struct{ name []byte }

func (v viaText) MarshalText() ([]byte, error) { return v.name, nil }
func (v *viaText) UnmarshalText(text []byte) error {
	v.name = append([]byte(nil), text...)
	return nil
}

// viaJSON passes its string to encoding/json.
type viaJSON struct{ Name string }

func (v viaJSON) MarshalJSON() ([]byte, error)     { return json.Marshal(v.Name) }
func (v *viaJSON) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &v.Name) }

// viaPointer does so with a string that reflection would find only behind an unexported pointer.
type viaPointer struct{ name *string }

func (v viaPointer) MarshalJSON() ([]byte, error)     { return json.Marshal(v.name) }
func (v *viaPointer) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &v.name) }

// viaStream does so in a method for encoding/json/v2.
type viaStream struct{ name string }

func (v viaStream) MarshalJSONTo(e *jsontext.Encoder) error {
	data, _ := json.Marshal(v.name)
	return e.WriteValue(data)
}

// digest writes its bytes safely, and cannot be decoded.
type digest string

func (d digest) MarshalJSON() ([]byte, error) { return json.Marshal(hex.EncodeToString([]byte(d))) }

// family contains itself, which its method hides.
type family struct{ Parent, Child *family }

func (*family) MarshalJSON() ([]byte, error) { return []byte("1"), nil }

// redacted has a method that encoding/json calls only since Go 1.27.
type redacted string

func (redacted) AppendText(b []byte) ([]byte, error) { return append(b, "***"...), nil }

func arrives[T any](t *testing.T, v T) {
	t.Helper()
	for _, f := range []Format{Exact, OfMap} {
		data, err := Marshal(f, v)
		if err != nil {
			t.Errorf("%+v: %v", f, err)
			continue
		}
		if got, err := Unmarshal[T](f, data); err != nil || !reflect.DeepEqual(got, v) {
			t.Errorf("%+v: %#v arrives as %#v, %v", f, v, got, err)
		}
	}
}

func TestStringsArriveUnchanged(t *testing.T) {
	for _, s := range []string{latin1, "\xff", "\xe2\x82", "\xed\xa0\x80", "\ufffd", "\ufffd\xff", `\ufffd`, "<\u2028\x00"} {
		arrives(t, s)
		arrives(t, &s)
		arrives(t, [][1]string{{"a"}, {s}})
		arrives(t, map[string]int{s: 1})
		arrives(t, map[int]inner{1: {s}})
		arrives(t, struct{ inner }{inner{s}})
		arrives(t, []any{s})
		arrives(t, viaText{[]byte(s)})
		arrives(t, []viaJSON{{s}})
		arrives(t, redacted(s))
	}
}

func TestNestedMapsArriveBesideWhatJSONChanges(t *testing.T) {
	nested := map[string]any{"user": map[string]any{"name": "a", "tags": []any{map[string]any{"n": 1.5}}}}
	type hook struct {
		Body json.RawMessage
		Name string
		Meta map[string]any
	}
	arrives(t, hook{Body: []byte("1"), Name: latin1, Meta: nested})

	spaced := hook{Body: []byte(`{"a": 1}`), Meta: nested}
	for _, f := range []Format{Exact, {First: CBOR}} {
		data, err := Marshal(f, spaced)
		if first, used := Notations(data); err != nil || first != f.First || used == first {
			t.Fatalf("%+v: notations %d and %d, %v", f, first, used, err)
		}
		if got, err := Unmarshal[hook](f, data); err != nil || !reflect.DeepEqual(got, spaced) {
			t.Errorf("%+v: got %#v, %v", f, got, err)
		}
	}
}

func TestEncodeText(t *testing.T) {
	cycle := &family{}
	cycle.Parent, cycle.Child = cycle, cycle
	type unreadable struct {
		Text   string
		Sum    digest
		Cache  string `json:"-"`
		hidden string
	}

	for _, loose := range []bool{false, true} {
		for want, v := range map[string]any{
			"null":                                 nil,
			"1":                                    cycle,
			"{\"Text\":\"\ufffd\",\"Sum\":\"ff\"}": unreadable{"\ufffd", "\xff", latin1, latin1},
		} {
			if got, err := EncodeText(loose, v); err != nil || string(got) != want {
				t.Errorf("got %s and %v, want %s", got, err, want)
			}
		}
		for _, v := range []any{
			latin1, unreadable{Text: latin1}, map[digest]int{latin1: 1}, viaText{[]byte(latin1)}, &viaJSON{latin1},
			viaPointer{new(latin1)}, []viaStream{{latin1}},
		} {
			if got, err := EncodeText(loose, v); err == nil {
				t.Errorf("%#v is written as %s", v, got)
			}
		}
	}
}

// viaPointerOnly has a method that json.Marshal calls only for an addressable value.
type viaPointerOnly struct{ N int }

func (*viaPointerOnly) MarshalJSON() ([]byte, error) { return []byte(`"method"`), nil }

func TestEncodeTextWritesWhatJSONDoes(t *testing.T) {
	type numbered struct {
		N json.Number `json:",string"`
	}
	for _, v := range []any{
		viaPointerOnly{1}, &viaPointerOnly{1}, (*viaJSON)(nil), viaStream{"<é>"}, numbered{"7"}, time.Unix(1, 0).UTC(),
		json.RawMessage(`{"a": 1, "a": "\u00e9"}`), map[string]any{"b": []int(nil), "a": time.Second},
	} {
		want, _ := json.Marshal(v)
		if got, err := EncodeText(true, v); err != nil || string(got) != string(want) {
			t.Errorf("got %s and %v, want %s", got, err, want)
		}
	}
}

func TestNeitherNotationIsEnough(t *testing.T) {
	if _, err := Encode(Format{First: JSON}, math.NaN()); err == nil {
		t.Error("JSON holds NaN")
	}
	arrives(t, math.Inf(1))

	hidden := viaPointer{new("a")}
	if _, err := Encode(Format{First: CBOR}, hidden); err == nil {
		t.Error("CBOR uses the methods for JSON")
	}
	arrives(t, hidden)
}

func TestInvalidTextIsNamed(t *testing.T) {
	_, err := Encode(Exact, map[string]inner{"secret": {latin1}})
	if err == nil || !strings.Contains(err.Error(), "invalid UTF-8") || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v", err)
	}
}

func marshaled[T any](v T) string {
	data, err := Marshal(Exact, v)
	if err != nil {
		return err.Error()
	}
	return string(data)
}

// TestBytesStayTheSame pins the encoding of stored values. One that starts with \xff is CBOR.
func TestBytesStayTheSame(t *testing.T) {
	type sparse struct {
		M map[float64]int `json:",omitempty"`
		P *map[any]int
	}
	type usual struct {
		N     int       `json:"größe-1,string"`
		Inner inner     `json:",inline"`
		At    time.Time `json:"at,omitzero"`
	}

	for _, c := range []struct{ got, want string }{
		{marshaled("<é\u2028\b\x7f\ufffd"), "\"\\u003cé\\u2028\\b\x7f\ufffd\""},
		{marshaled([]float64{1e21, 1e-7, 0.1, 100}), `[1e+21,1e-7,0.1,100]`},
		{marshaled(map[int][]byte{9: {1}, 10: nil}), `{"10":null,"9":"AQ=="}`},
		{marshaled(usual{N: 1}), `{"größe-1":"1","Inner":{"Name":""}}`},
		{marshaled(sparse{}), `{"P":null}`},
		{marshaled(latin1), "\xff\x68" + latin1},
	} {
		if c.got != c.want {
			t.Errorf("got %+q, want %+q", c.got, c.want)
		}
	}
}

type (
	embedding struct {
		M map[string]int `json:",embed"`
	}
	formatted struct {
		B []byte `json:",format:hex"`
	}
	quoted struct {
		//lint:ignore SA5008 the tag is malformed on purpose
		N int `json:"n'"`
	}
)

func TestUnusualKeysAndTagsArrive(t *testing.T) {
	arrives(t, map[float32]int{1.5: 1, 0.1: 2})
	arrives(t, map[float64]int(nil))
	arrives(t, map[bool]int{true: 1})
	arrives(t, map[inner]int{{"a"}: 1})
	arrives(t, map[inner]int{})
	arrives(t, map[inner]int(nil))
	arrives(t, map[[1]int]int{})
	arrives(t, []map[any]bool{{"a": true, 1.5: false}})
	arrives(t, embedding{map[string]int{"a": 1}})
	arrives(t, formatted{[]byte{1}})
	arrives(t, quoted{1})
}

func read[T any](t *testing.T, stored string, want T) {
	t.Helper()
	if got, err := Unmarshal[T](Exact, []byte(stored)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+q is read as %#v, %v", stored, got, err)
	}
}

// TestStoredValuesAreRead has the values that release 0.6.0 stored as CBOR although JSON can hold most of them.
func TestStoredValuesAreRead(t *testing.T) {
	read(t, "\xff\xa1\xfa\x3f\xc0\x00\x00\x01", map[float32]int{1.5: 1})
	read(t, "\xff\xf6", map[float64]int(nil))
	read(t, "\xff\x81\xa1\x61a\xf5", []map[any]bool{{"a": true}})
	read(t, "\xff\xa1\x61M\xa1\x61a\x01", embedding{map[string]int{"a": 1}})
	read(t, "\xff\xa1\x61B\x41\x01", formatted{[]byte{1}})
	read(t, "\xff\xa1\x62n'\x01", quoted{1})
}

func BenchmarkMarshal(b *testing.B) {
	type record struct {
		ID         int
		Name, Text string
	}
	numbers, records := make([]int, 1000), make([]record, 1000)
	for i := range records {
		records[i] = record{i, fmt.Sprint("name", i), strings.Repeat("text ", 20)}
	}
	b.Run("1000 numbers", func(b *testing.B) {
		for b.Loop() {
			_, _ = Marshal(OfMap, numbers)
		}
	})
	b.Run("1000 records", func(b *testing.B) {
		for b.Loop() {
			_, _ = Marshal(OfMap, records)
		}
	})
}
