//go:build e2e

package dataset

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

type named string

type point struct {
	Name   named
	At     [2]float64
	Tags   []string
	Notes  map[string]int32
	Next   *point
	Raw    []byte
	Small  uint8
	Ratio  float32
	Good   bool
	When   time.Time
	Series []float64
	Pairs  []Pair[string, int]
}

// roundTrip checks that a value survives encoding, and that its encoding is deterministic.
func roundTrip[T any](t *rapid.T, gen *rapid.Generator[T]) {
	t.Helper()
	v := gen.Draw(t, "value")
	c, err := codecOf[T]()
	if err != nil {
		t.Fatal(err)
	}
	data, err := c.append([]byte("before"), v)
	if err != nil {
		t.Fatal(err)
	}
	data = bytes.TrimPrefix(data, []byte("before"))
	got, err := c.decode(data)
	if err != nil {
		t.Fatalf("decoding %#v: %v", v, err)
	}
	if fmt.Sprintf("%#v", got) != fmt.Sprintf("%#v", v) && !reflect.DeepEqual(got, v) {
		t.Fatalf("%#v came back as %#v", v, got)
	}
	again, err := c.append(nil, got)
	if err != nil || !bytes.Equal(again, data) {
		t.Fatalf("%#v has other bytes the second time: %x, %x", v, data, again)
	}
	junk := rapid.SliceOf(rapid.Byte()).Draw(t, "junk")
	_, _ = c.decode(junk) // must not panic
}

func anyString() *rapid.Generator[string] {
	return rapid.Map(rapid.SliceOfN(rapid.Byte(), 0, 9), func(b []byte) string { return string(b) })
}

func TestRoundTrips(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		roundTrip(t, anyString())
		roundTrip(t, rapid.Bool())
		roundTrip(t, rapid.Int())
		roundTrip(t, rapid.Int8())
		roundTrip(t, rapid.Int32())
		roundTrip(t, rapid.Int64())
		roundTrip(t, rapid.Uint64())
		roundTrip(t, rapid.Float32())
		roundTrip(t, rapid.Float64())
		roundTrip(t, rapid.SliceOfN(rapid.Byte(), 0, 300))
		roundTrip(t, rapid.SliceOfN(rapid.Float64(), 0, 9))
		roundTrip(t, rapid.SliceOfN(rapid.Int32(), 0, 9))
		roundTrip(t, rapid.SliceOfN(anyString(), 0, 9))
		roundTrip(t, rapid.MapOfN(anyString(), rapid.Int(), 0, 5))
		roundTrip(t, rapid.Custom(func(t *rapid.T) Pair[string, Joined[Maybe[int], []string]] {
			return PairOf(anyString().Draw(t, "key"), Joined[Maybe[int], []string]{
				Maybe[int]{rapid.Int().Draw(t, "left"), true}, rapid.SliceOfN(anyString(), 0, 40).Draw(t, "right"),
			})
		}))
		roundTrip(t, rapid.Custom(drawPoint))
		roundTrip(t, rapid.Map(rapid.SliceOfN(rapid.Custom(drawPoint), 0, 3), func(p []point) Pair[[]point, named] { return Pair[[]point, named]{p, "x"} }))
	})
	for _, f := range []float64{math.NaN(), math.Inf(1), math.Inf(-1), math.Copysign(0, -1)} {
		c, _ := codecOf[float64]()
		data, _ := c.append(nil, f)
		if got, err := c.decode(data); err != nil || math.Float64bits(got) != math.Float64bits(f) {
			t.Errorf("%v came back as %v, %v", f, got, err)
		}
	}
}

func drawPoint(t *rapid.T) point {
	p := point{
		Name: named(anyString().Draw(t, "name")), At: [2]float64{rapid.Float64().Draw(t, "x"), 1}, Tags: rapid.SliceOfN(anyString(), 0, 3).Draw(t, "tags"),
		Notes: rapid.MapOfN(anyString(), rapid.Int32(), 0, 3).Draw(t, "notes"), Raw: rapid.SliceOfN(rapid.Byte(), 0, 3).Draw(t, "raw"),
		Small: rapid.Uint8().Draw(t, "small"), Ratio: rapid.Float32().Draw(t, "ratio"), Good: rapid.Bool().Draw(t, "good"),
		When: time.Unix(rapid.Int64Range(0, 1<<33).Draw(t, "when"), 5).UTC(), Series: rapid.SliceOfN(rapid.Float64(), 0, 3).Draw(t, "series"),
		Pairs: []Pair[string, int]{{"a\x00", 1}},
	}
	if rapid.Bool().Draw(t, "has next") {
		p.Next = &point{Name: "next", When: time.Unix(7, 0).UTC()}
	}
	return p
}

// ordered checks that key encodings round-trip and preserve the order in both directions.
func ordered[K any](t *rapid.T, gen *rapid.Generator[K], compare func(a, b K) int) {
	t.Helper()
	a, b := gen.Draw(t, "a"), gen.Draw(t, "b")
	k, err := keyCodecOf[K]()
	if err != nil {
		t.Fatal(err)
	}
	x, y := k.append(nil, a), k.append(nil, b)
	if c := compare(a, b); bytes.Compare(x, y) != c || bytes.Compare(k.inverted(nil, a), k.inverted(nil, b)) != -c {
		t.Fatalf("%#v and %#v compare as %d, and not their bytes %x and %x", a, b, c, x, y)
	}
	if p, q := k.prefix(nil, a), k.prefix(nil, b); !bytes.Equal(p, q) && (bytes.HasPrefix(p, q) || bytes.HasPrefix(q, p)) {
		t.Fatalf("the bytes of one of %#v and %#v begin with those of the other", a, b)
	}
	if back, err := k.decode(x); err != nil || compare(back, a) != 0 {
		t.Fatalf("%#v came back as %#v, %v", a, back, err)
	}
	_, _ = k.decode(rapid.SliceOf(rapid.Byte()).Draw(t, "junk"))
}

func TestKeysAreInOrder(t *testing.T) {
	texts := rapid.OneOf(anyString(), rapid.SampledFrom([]string{"", "\x00", "\x00\x00", "\x00\x01", "\x00\xff", "a", "a\x00", "a\x00b", "\xff"}))
	rapid.Check(t, func(t *rapid.T) {
		ordered(t, texts, strings.Compare)
		ordered(t, rapid.Map(texts, func(s string) named { return named(s) }), cmp.Compare[named])
		ordered(t, rapid.Map(texts, func(s string) []byte { return []byte(s) }), bytes.Compare)
		ordered(t, rapid.Bool(), func(a, b bool) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		ordered(t, rapid.Int(), cmp.Compare[int])
		ordered(t, rapid.Int8(), cmp.Compare[int8])
		ordered(t, rapid.Int16(), cmp.Compare[int16])
		ordered(t, rapid.Int32(), cmp.Compare[int32])
		ordered(t, rapid.Int64(), cmp.Compare[int64])
		ordered(t, rapid.Uint16(), cmp.Compare[uint16])
		ordered(t, rapid.Uint64(), cmp.Compare[uint64])
		ordered(t, rapid.Float32(), cmp.Compare[float32])
		ordered(t, rapid.OneOf(rapid.Float64(), rapid.SampledFrom([]float64{0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1)})), cmp.Compare[float64])
		comparePairs := func(a, b Pair[string, int]) int {
			return cmp.Or(strings.Compare(a.Key, b.Key), cmp.Compare(a.Value, b.Value))
		}
		ordered(t, rapid.Custom(func(t *rapid.T) Pair[string, int] {
			return PairOf(texts.Draw(t, "key"), rapid.IntRange(-2, 2).Draw(t, "value"))
		}), comparePairs)
		ordered(t, rapid.Custom(func(t *rapid.T) [2]string { return [2]string{texts.Draw(t, "0"), texts.Draw(t, "1")} }), func(a, b [2]string) int {
			return slices.Compare(a[:], b[:])
		})
		ordered(t, rapid.Custom(func(t *rapid.T) [3]byte { return [3]byte{rapid.Byte().Draw(t, "0"), 1} }), func(a, b [3]byte) int {
			return bytes.Compare(a[:], b[:])
		})
	})
	k, _ := keyCodecOf[float64]()
	nan := k.append(nil, math.NaN())
	if bytes.Compare(nan, k.append(nil, math.Inf(1))) <= 0 || !bytes.Equal(nan, k.append(nil, -math.NaN())) {
		t.Error("NaNs are not a single key that sorts last")
	}
}

// TestRefusedTypes checks that invalid types and arguments are rejected, with a reason, before
// anything runs.
func TestRefusedTypes(t *testing.T) {
	type hidden struct{ secret int }
	refuses := func(build func(f *Flow), text string) {
		t.Helper()
		_, err := attempt(nil, func(f *Flow) Set[int] {
			build(f)
			return Of(f, []int{1})
		})
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%v does not say %q", err, text)
		}
	}
	refuses(func(f *Flow) { GroupByKey(Of(f, []Pair[map[string]int, int]{})) }, "map[string]int cannot be a key")
	refuses(func(f *Flow) { GroupByKey(Of(f, []Pair[*int, int]{})) }, "*int cannot be a key")
	refuses(func(f *Flow) { ReduceByKey(Of(f, []Pair[any, int]{}), func(a, _ int) int { return a }) }, "interface {} cannot be a key")
	refuses(func(f *Flow) { GroupByKey(Of(f, []Pair[int, chan int]{})) }, "values of type chan int cannot be passed between tasks")
	refuses(func(f *Flow) { Distinct(Of(f, []hidden{{secret: 1}})) }, "the field secret of dataset.hidden is not exported")
	refuses(func(f *Flow) { Distinct(Of(f, []func(){nil})) }, "values of type func() cannot be passed")
	refuses(func(f *Flow) { SortBy(Of(f, []int{1}), func(v int) any { return v }) }, "cannot be a key")
	refuses(func(f *Flow) { Sample(Of(f, []int{1}), 2, 1) }, "the fraction must be from 0 to 1")
	refuses(func(f *Flow) { Repartition(Of(f, []int{1}), Partitions(-1)) }, "-1 partitions")
	refuses(func(f *Flow) { f.Counter("a,b") }, "a counter's name")
	if _, err := attempt(nil, func(f *Flow) Set[chan int] { return Of(f, []chan int{nil}) }); err == nil || !strings.Contains(err.Error(), "chan int") {
		t.Errorf("a result of channels: %v", err)
	}
	if _, err := attempt(nil, func(*Flow) Set[int] { return Set[int]{} }); err == nil {
		t.Error("the zero Set was accepted")
	}
	if _, err := attempt(nil, func(f *Flow) Set[int] { return Map(Of(new(Flow), []int{1}), func(v int) int { return v }) }); err == nil {
		t.Error("a set of another pipeline was accepted")
	}
}
