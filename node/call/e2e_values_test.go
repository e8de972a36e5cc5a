//go:build e2e

package call_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	opaquepb "google.golang.org/protobuf/cmd/protoc-gen-go/testdata/nameclash/test_name_clash_opaque3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/pool"
	"github.com/meshnode/meshnode/testnet"
)

type money struct{ cents int64 }

func (m money) MarshalJSON() ([]byte, error)     { return json.Marshal(m.cents) }
func (m *money) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &m.cents) }

type (
	private struct {
		Name string
		age  int8
	}
	// stamped inherits the methods of time.Time, which encode nothing else.
	stamped struct {
		time.Time
		Count int8
	}
	priced struct {
		Price money
		Note  string `json:"n,omitempty"`
	}
	list struct {
		Value int8
		Next  *list
	}
	point struct{ X, Y int8 }
	// cache has unexported data behind a pointer, in a slice and in a map.
	cache struct {
		Name  string
		last  *int8
		lines []string
		index map[string]int8
	}
	// lookalike has the marker method of a protocol buffer, and data in an unexported field.
	lookalike struct{ hidden int8 }
	// envelope embeds a protocol buffer, and so has its methods.
	envelope struct {
		*wrapperspb.Int32Value
		route int8
	}
	hook struct {
		Body json.RawMessage
		Meta map[string]any
	}
)

func (*lookalike) ProtoMessage() {}

// kind is a type of the property test.
type kind struct {
	funcs map[string]node.Func
	check func(*testing.T, context.Context, *node.Node)
}

const valuesPerKind = 8

// kindOf checks values of one type on every path. A value that is not safe may fail. Show tells values apart.
func kindOf[T any](gen *rapid.Generator[T], isSafe func(T) bool, show func(T) string) kind {
	name := reflect.TypeFor[T]().String()
	var values []T
	for seed := range valuesPerKind {
		values = append(values, gen.Example(seed))
	}
	// One function shows what it has got, and the other returns a value that has not traveled before.
	receive := func(_ context.Context, v T) (string, error) { return strconv.QuoteToASCII(show(v)), nil }
	produce := func(_ context.Context, i int) (T, error) { return values[i], nil }
	receives, produces := call.Define(name+"-in@1", receive), call.Define(name+"-out@1", produce)
	funcs := call.Funcs(receives, produces)
	funcs["loose-"+receives.Name()] = node.MapFunc(receive)
	funcs["loose-"+produces.Name()] = node.MapFunc(produce)

	return kind{withLines(funcs), func(t *testing.T, ctx context.Context, n *node.Node) {
		judge := func(path string, i int, got string, err error) {
			want := strconv.QuoteToASCII(show(values[i]))
			onlyJSON := strings.HasSuffix(path, "as a job")
			switch {
			case err == nil && got != want:
				t.Errorf("%s, %s: %s has arrived as %s", name, path, want, got)
			case err != nil && (!strings.Contains(err.Error(), name) || isSafe(values[i]) && !onlyJSON):
				t.Errorf("%s, %s: %s: %v", name, path, want, err)
			}
		}
		for path, outcomes := range callEveryWay(t, ctx, n, receives, values) {
			for i, o := range outcomes {
				judge("item of "+path, i, o.value, o.err)
			}
		}
		outcomes := callEveryWay(t, ctx, n, produces, upTo(len(values)))
		maps.Copy(outcomes, passEveryWay(t, ctx, n, values))
		for path, outcomes := range outcomes {
			for i, o := range outcomes {
				judge("value of "+path, i, strconv.QuoteToASCII(show(o.value)), o.err)
			}
		}
	}}
}

type outcome[T any] struct {
	value T
	err   error
}

func outcomeOf[T any](v T, err error) outcome[T] { return outcome[T]{v, err} }

func callEveryWay[In, Out any](t *testing.T, ctx context.Context, n *node.Node, f *call.Func[In, Out], items []In) map[string][]outcome[Out] {
	ofMap := func(values []Out, err error) (all []outcome[Out]) {
		failed, _ := errors.AsType[call.Errors](err)
		if len(values) != len(items) {
			t.Fatalf("%s: a whole map has failed: %v", f.Name(), err)
		}
		for _, v := range values {
			all = append(all, outcome[Out]{value: v})
		}
		for _, e := range failed {
			all[e.Index].err = e
		}
		return all
	}
	loose, partial := "loose-"+f.Name(), node.MapOptions{Partial: true}
	all := map[string][]outcome[Out]{
		"Map":               ofMap(f.Map(ctx, n, items, call.Partial())),
		"node.Map":          ofMap(node.MapWith[In, Out](ctx, n, loose, items, partial)),
		"node.Map as a job": ofMap(node.MapWith[In, Out](ctx, n, "lines-"+loose, items, partial)),
	}

	p := must(pool.New[In, Out](n, loose, pool.Options{Chunk: len(items)}))(t)
	defer p.Close()
	for v, err := range p.IMap(ctx, slices.Values(items)) {
		all["pool"] = append(all["pool"], outcomeOf(v, err))
	}
	if len(all["pool"]) != len(items) {
		t.Errorf("%s: a pool gives %v", f.Name(), all["pool"])
	}
	for _, item := range items {
		all["Submit"] = append(all["Submit"], outcomeOf(run(ctx, f, n, item)))
	}
	return all
}

func passEveryWay[T any](t *testing.T, ctx context.Context, n *node.Node, values []T) map[string][]outcome[T] {
	queue := must(pool.OpenQueue[T](n, "values"))(t)
	defer queue.Close()
	near, name, err := pool.NewPipe[T](n)
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	far := must(pool.JoinPipe[T](ctx, n, name))(t)
	defer far.Close()

	ways := map[string]func(T) (T, error){
		"Ref": func(v T) (none T, _ error) {
			ref, err := call.Put(ctx, n, v)
			if err != nil {
				return none, err
			}
			return ref.GetFrom(ctx, n)
		},
		"queue": func(v T) (none T, _ error) {
			if err := queue.Put(ctx, v); err != nil {
				return none, err
			}
			m := must(queue.Get(ctx))(t)
			return m.Value, m.Done(ctx)
		},
		"pipe": func(v T) (none T, _ error) {
			if err := near.Send(ctx, v); err != nil {
				return none, err
			}
			return far.Recv(ctx)
		},
	}
	all := map[string][]outcome[T]{}
	for way, pass := range ways {
		for _, v := range values {
			all[way] = append(all[way], outcomeOf(pass(v)))
		}
	}
	return all
}

func always[T any](T) bool      { return true }
func printed[T any](v T) string { return fmt.Sprintf("%+v", v) }

func safe[T any](gen *rapid.Generator[T]) kind { return kindOf(gen, always, printed) }

func kinds() []kind {
	anyBytes := rapid.Map(rapid.SliceOfN(rapid.Byte(), 0, 4), func(b []byte) string { return string(b) })
	texts := rapid.OneOf(rapid.StringN(0, 4, -1), anyBytes)
	floats := rapid.OneOf(rapid.Float64(), rapid.SampledFrom([]float64{math.NaN(), math.Inf(-1)}))
	times := rapid.Custom(func(t *rapid.T) time.Time {
		zone := time.FixedZone("", 1800*rapid.IntRange(-20, 20).Draw(t, "zone"))
		return time.Unix(rapid.Int64Range(0, 1<<35).Draw(t, "seconds"), rapid.Int64Range(0, 1e9).Draw(t, "nanoseconds")).In(zone)
	})
	showTime := func(v time.Time) string { return v.Format(time.RFC3339Nano) }
	small := rapid.Int8Range(0, 1)
	var showList func(*list) string
	showList = func(l *list) string {
		if l == nil {
			return "end"
		}
		return fmt.Sprint(l.Value, " ", showList(l.Next))
	}
	// The released APIs may change the type of a number in an interface, but not its value.
	showNumber := func(v any) string {
		if f, ok := v.(float64); ok {
			return strings.TrimSuffix(big.NewFloat(f).Text('f', 1), ".0")
		}
		return fmt.Sprint(v)
	}

	return append(kindsWithUnexportedData(), []kind{
		kindOf(rapid.Map(texts, func(s string) hook {
			return hook{[]byte(`{"a": 1}`), map[string]any{"user": map[string]any{"name": s}}}
		}), always, func(h hook) string { return fmt.Sprintf("%s %v", bytes.ReplaceAll(h.Body, []byte(" "), nil), h.Meta) }),
		safe(texts), safe(floats), safe(rapid.Uint64()), safe(rapid.Make[[]byte]()), safe(rapid.Make[[2]float32]()),
		safe(rapid.MapOf(texts, rapid.Int64())), safe(rapid.Make[map[point]bool]()),
		safe(rapid.Map(rapid.Int64(), func(c int64) money { return money{c} })),
		safe(rapid.Map(rapid.Make[[4]byte](), netip.AddrFrom4)),
		safe(rapid.Map(rapid.SliceOf(rapid.Byte()), func(b []byte) *big.Int { return new(big.Int).SetBytes(b) })),
		safe(rapid.Map(rapid.SampledFrom([]string{`{"a":1}`, `"text"`, `[]`}), func(s string) json.RawMessage { return []byte(s) })),
		kindOf(times, always, showTime),
		kindOf(rapid.Make[*list](), always, showList),
		kindOf(rapid.Map(small, func(age int8) private { return private{"n", age} }), func(p private) bool { return p.age == 0 }, printed),
		kindOf(rapid.Map(small, func(n int8) stamped { return stamped{time.Unix(1, 0).UTC(), n} }),
			func(s stamped) bool { return s.Count == 0 }, func(s stamped) string { return fmt.Sprint(showTime(s.Time), s.Count) }),
		kindOf(rapid.Map(texts, func(note string) priced { return priced{money{5}, note} }),
			func(p priced) bool { return utf8.ValidString(p.Note) }, printed),
		kindOf(rapid.SampledFrom([]any{nil, 1.5, "text", true, 7, int64(1<<60 + 1), 1700000000123457000, uint64(1<<63 + 1), make(chan int)}),
			func(v any) bool { return v == nil || slices.Contains([]any{1.5, "text", true}, v) }, showNumber),
	}...)
}

func kindsWithUnexportedData() []kind {
	small := rapid.Int8Range(0, 1)
	caches := rapid.SampledFrom([]cache{{Name: "n"}, {last: new(int8(1))}, {lines: []string{"a"}}, {index: map[string]int8{"a": 1}}})
	showCache := func(c cache) string { return fmt.Sprint(c.Name, c.last != nil, c.lines, c.index) }

	// Marshaling fills a message's cache, which is no data. Unknown fields are data.
	open := rapid.Map(rapid.Int32Range(0, 3), func(n int32) *wrapperspb.Int32Value {
		m := wrapperspb.Int32(n)
		if n == 3 {
			m.ProtoReflect().SetUnknown([]byte{0x10, 1})
		}
		_, _ = proto.Marshal(m)
		return m
	})
	opaque := rapid.Map(small, func(n int8) *opaquepb.M0 {
		m := &opaquepb.M0{}
		if n > 0 {
			m.SetI1(1999)
		}
		return m
	})

	return []kind{
		kindOf(caches, func(c cache) bool { return c.Name != "" }, showCache),
		kindOf(rapid.Map(small, func(n int8) *lookalike { return &lookalike{n} }), func(l *lookalike) bool { return l.hidden == 0 }, printed),
		kindOf(open, func(m *wrapperspb.Int32Value) bool { return m.GetValue() < 3 }, wire),
		kindOf(opaque, func(m *opaquepb.M0) bool { return m.GetI1() == 0 }, wire),
		kindOf(rapid.Map(small, func(n int8) envelope { return envelope{wrapperspb.Int32(7), n} }),
			func(e envelope) bool { return e.route == 0 }, func(e envelope) string { return fmt.Sprint(e.GetValue(), e.route) }),
	}
}

func wire[M proto.Message](m M) string { return fmt.Sprint(proto.Marshal(m)) }

// TestValuesArriveEqualOrFail sends values of many types through every path. Each arrives equal, or only its own item
// fails, with an error that names the type.
func TestValuesArriveEqualOrFail(t *testing.T) {
	all, funcs := kinds(), map[string]node.Func{}
	for _, k := range all {
		maps.Copy(funcs, k.funcs)
	}
	simulateWith(t, testnet.Config{Nodes: 1, Funcs: funcs}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		for _, k := range all {
			k.check(t, ctx, net.Node(0))
		}
	})
}
