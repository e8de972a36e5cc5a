package calls

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Functions of a Go program answer calls too: each brings some items, and the reply their
// values. A function finds its call in its context, where a task would read and write.

// Batch is a call to a typed function.
type Batch struct {
	Node  peer.ID // on which it is called
	Call  []byte  // Items
	Reply []byte  // Values; nil until the function has answered
}

type batchKey struct{}

// WithBatch has a function find its call.
func WithBatch(ctx context.Context, b *Batch) context.Context {
	return context.WithValue(ctx, batchKey{}, b)
}

// BatchOf is the call that a function is to answer, or nil: it runs in a task.
func BatchOf(ctx context.Context) *Batch {
	b, _ := ctx.Value(batchKey{}).(*Batch)
	return b
}

// Items are what a function is called with.
type Items[In any] struct {
	_     struct{}      `cbor:",toarray"`
	Limit time.Duration // for each; 0 is none
	Items []In
}

// Values are what came of Items: one for each, that of those which failed being zero.
type Values[Out any] struct {
	_      struct{} `cbor:",toarray"`
	Values []Out
	Failed []Failure
	Error  string // why there are none
}

// Failure is what went wrong with one item.
type Failure struct {
	_     struct{} `cbor:",toarray"`
	Index int      // among the Items
	Node  []byte   // a peer.ID
	Text  string
	Log   string // after a panic, the stack
}

// values says how items and values are written: as they are read.
var values = func() (out struct {
	encode cbor.EncMode
	decode cbor.DecMode
}) {
	var err, err2 error
	out.encode, err = cbor.EncOptions{Time: cbor.TimeRFC3339Nano, TimeTag: cbor.EncTagRequired, TextMarshaler: cbor.TextMarshalerTextString}.EncMode()
	out.decode, err2 = cbor.DecOptions{
		UTF8: cbor.UTF8DecodeInvalid, MaxArrayElements: math.MaxInt32, MaxMapPairs: math.MaxInt32, MaxNestedLevels: 1000,
		TextUnmarshaler: cbor.TextUnmarshalerTextString,
	}.DecMode()
	if err := errors.Join(err, err2); err != nil {
		panic(err) // the options are constants
	}
	return out
}()

// Marshal writes Items or Values.
func Marshal(v any) ([]byte, error) { return values.encode.Marshal(v) }

// Unmarshal reads what Marshal wrote.
func Unmarshal(b []byte, v any) error { return values.decode.Unmarshal(b, v) }

// A call may also be written in JSON, and has its reply in JSON then: a text, which begins
// with a brace, as nothing does that Marshal writes for a call.

// AppendText begins a text of Items. Their JSON is to be appended, with commas between them.
func AppendText(text []byte, limit time.Duration) []byte {
	return fmt.Appendf(text, `{"Limit":%d,"Items":[`, limit)
}

// EndText ends it.
func EndText(text []byte) []byte { return append(text, "]}"...) }

// IsText reports whether Items or Values are a text.
func IsText(b []byte) bool { return len(b) > 0 && b[0] == '{' }

type lenderKey struct{}

// WithLender has what runs in a slot lend it, by calling lend, while it waits for calls of
// its own.
func WithLender(ctx context.Context, lend func(waits bool)) context.Context {
	return context.WithValue(ctx, lenderKey{}, lend)
}

// Lend lends the slot that ctx is of, if it is of one, until the function is called that it
// returns.
func Lend(ctx context.Context) (resume func()) {
	lend, _ := ctx.Value(lenderKey{}).(func(bool))
	if lend == nil {
		return func() {}
	}
	lend(true)
	return func() { lend(false) }
}
