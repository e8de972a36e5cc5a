package calls

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
)

// The registered functions of a Go program can be workers too. A call then carries a batch of
// items, and its reply carries their values. The function finds the call in its context, in place
// of a task's input and output.

// Batch is a call to a typed function.
type Batch struct {
	Node  peer.ID // the node that runs the call
	Call  []byte  // Items
	Reply []byte  // Values; nil until the function has returned
}

type batchKey struct{}

// WithBatch returns a context that carries a call to a function.
func WithBatch(ctx context.Context, b *Batch) context.Context {
	return context.WithValue(ctx, batchKey{}, b)
}

// BatchOf returns the call that ctx carries, or nil if the function runs as a task.
func BatchOf(ctx context.Context) *Batch {
	b, _ := ctx.Value(batchKey{}).(*Batch)
	return b
}

// Items are the arguments of a batch.
type Items[In any] struct {
	_     struct{}      `cbor:",toarray"`
	Limit time.Duration // timeout per item; 0 means none
	Items []In
}

// Values are the results of a batch, one per item. A failed item has the zero value.
type Values[Out any] struct {
	_      struct{} `cbor:",toarray"`
	Values []Out
	Failed []Failure
	Error  string // set if the whole batch failed
}

// Errors returns the failures of a batch whose first item has the index first.
func (v *Values[Out]) Errors(first int) (failed api.ItemErrors) {
	for _, f := range v.Failed {
		failed = append(failed, &api.ItemError{Index: first + f.Index, Node: peer.ID(f.Node), Text: f.Text, Log: f.Log})
	}
	return failed
}

// Failure describes the error of one item.
type Failure struct {
	_     struct{} `cbor:",toarray"`
	Index int      // index in Items
	Node  []byte   // a peer.ID
	Text  string
	Log   string // the stack trace, after a panic
}

// values holds matching CBOR modes for items and values.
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

// Marshal encodes Items or Values.
func Marshal(v any) ([]byte, error) { return values.encode.Marshal(v) }

// Unmarshal decodes the output of Marshal.
func Unmarshal(b []byte, v any) error { return values.decode.Unmarshal(b, v) }

// A call may also be encoded as JSON, in which case its reply is JSON too. Such a call starts with
// a brace, which no output of Marshal for a call does.

// AppendJSON appends the start of the JSON encoding of Items. The caller appends the items,
// separated by commas.
func AppendJSON(text []byte, limit time.Duration) []byte {
	return fmt.Appendf(text, `{"Limit":%d,"Items":[`, limit)
}

// EndJSON completes the encoding that AppendJSON started.
func EndJSON(text []byte) []byte { return append(text, "]}"...) }

// IsJSON reports whether Items or Values are encoded as JSON.
func IsJSON(b []byte) bool { return len(b) > 0 && b[0] == '{' }

type lenderKey struct{}

// WithLender returns a context for code that occupies a slot. Lend uses the function lend to
// release the slot while that code waits for calls of its own.
func WithLender(ctx context.Context, lend func(waits bool)) context.Context {
	return context.WithValue(ctx, lenderKey{}, lend)
}

// Lend releases the slot that ctx belongs to, if any, until resume is called.
func Lend(ctx context.Context) (resume func()) {
	lend, _ := ctx.Value(lenderKey{}).(func(bool))
	if lend == nil {
		return func() {}
	}
	lend(true)
	return func() { lend(false) }
}
