package mapfunc

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/pool/value"
)

// A call holds batchItems from value.Marshal, and its reply batchValues in the first notation of the caller's format. A
// reply that this would change is itemized instead.

// batchItems are the arguments of a call.
type batchItems[In any] struct {
	_     struct{}      `cbor:",toarray"`
	Limit time.Duration // timeout per item; 0 means none
	Items []In
}

// batchValues are the results of a call, one per item or, with protocol.CallHeader.MayCut, per item that was begun.
// A failed item has the zero value.
type batchValues[Out any] struct {
	_      struct{} `cbor:",toarray"`
	Values []Out
	Failed []batchFailure
	Error  string // set if the whole batch failed; see Refusal
}

// batchFailure describes the error of one item.
type batchFailure struct {
	_     struct{} `cbor:",toarray"`
	Index int      // in the batch
	Node  []byte   // a peer.ID
	Text  string
	Log   string // the stack trace, after a panic
}

// itemizedMark precedes an itemized reply, which is in CBOR.
const itemizedMark = 'I'

// itemized is like batchValues, but each value has its own notation, and failures may be final.
type itemized struct {
	_      struct{} `cbor:",toarray"`
	Values [][]byte // from value.Marshal, in the caller's format
	Failed []batchFailure
	Final  []int // the indexes of the failed items that should not be tried again
}

// Refusal returns the reply to a call that has failed as a whole.
func Refusal(why error) ([]byte, error) {
	return value.Encode(value.OfPool, batchValues[int]{Error: why.Error()})
}

// decodeItems returns the items of a call. If some are not of the function's type, it also returns their errors.
func decodeItems[In any](f value.Format, call []byte) (q batchItems[In], errs []error, err error) {
	if q, err = value.Unmarshal[batchItems[In]](f, call); err == nil {
		return q, nil, nil
	}
	raw, err := value.Unmarshal[batchItems[value.Raw]](f, call)
	if err != nil {
		return q, nil, fmt.Errorf("decoding the items: %w", err)
	}

	q = batchItems[In]{Limit: raw.Limit, Items: make([]In, len(raw.Items))}
	errs = make([]error, len(raw.Items))
	_, f.First = value.Notations(call)
	for i, item := range raw.Items {
		q.Items[i], errs[i] = value.Decode[In](f, item)
	}
	return q, errs, nil
}

// reply collects the outcomes of a call on its worker.
type reply[Out any] struct {
	format value.Format
	node   peer.ID
	values []Out
	failed []batchFailure
	final  []int
}

func (r *reply[Out]) fail(index int, f *failure) {
	text := strings.ToValidUTF8(f.Error(), "?")
	r.failed = append(r.failed, batchFailure{Index: index, Node: []byte(r.node), Text: text, Log: f.stack})
	if f.isFinal() {
		r.final = append(r.final, index)
	}
}

// encode returns the reply.
func (r *reply[Out]) encode() ([]byte, error) {
	if len(r.final) == 0 {
		if dense, err := value.Encode(r.format, batchValues[Out]{Values: r.values, Failed: r.failed}); err == nil {
			return dense, nil
		}
	}

	hasFailed := map[int]bool{}
	for _, f := range r.failed {
		hasFailed[f.Index] = true
	}
	each := make([][]byte, len(r.values))
	for i, v := range r.values {
		if hasFailed[i] {
			continue
		}
		var err error
		if each[i], err = value.Marshal(r.format, v); err != nil {
			r.fail(i, encodingFailure(err))
		}
	}
	encoded, err := value.Encode(value.OfPool, itemized{Values: each, Failed: r.failed, Final: r.final})
	return append([]byte{itemizedMark}, encoded...), err
}

var (
	// errRefused is the error of a call that a function has not answered item by item.
	errRefused = errors.New("the function refused the call")
	errReply   = errors.New("the function must be made from the same types")
)

// decodeReply returns the outcome of a call of n items, which was made in the format f. It may cover only the first ones.
func decodeReply[Out any](f value.Format, data []byte, n int) (o Outcome[Out]) {
	var v batchValues[Out]
	var final []int
	if rest, isItemized := bytes.CutPrefix(data, []byte{itemizedMark}); isItemized {
		v, final, o.Err = decodeItemized[Out](f, rest)
	} else {
		f.First, _ = value.Notations(data) // a refusal is always in CBOR
		v, o.Err = value.Decode[batchValues[Out]](f, data)
	}

	isOutside := func(x batchFailure) bool { return x.Index < 0 || x.Index >= len(v.Values) }
	switch {
	case o.Err != nil:
		return Outcome[Out]{Err: fmt.Errorf("decoding the values: %w; %w", o.Err, errReply)}
	case v.Error != "":
		return Outcome[Out]{Err: cause.Reword(errRefused, v.Error)}
	case len(v.Values) == 0 || len(v.Values) > n || slices.ContainsFunc(v.Failed, isOutside):
		return Outcome[Out]{Err: fmt.Errorf("got %d values for %d items; %w", len(v.Values), n, errReply)}
	}

	o.Values = v.Values
	slices.Sort(final)
	slices.SortFunc(v.Failed, func(a, b batchFailure) int { return cmp.Compare(a.Index, b.Index) })
	v.Failed = slices.CompactFunc(v.Failed, func(a, b batchFailure) bool { return a.Index == b.Index })
	for _, x := range v.Failed {
		_, isFinal := slices.BinarySearch(final, x.Index)
		o.Failed = append(o.Failed, &api.ItemError{Index: x.Index, Node: peer.ID(x.Node), Text: x.Text, Log: x.Log, Permanent: isFinal})
	}
	return o
}

func decodeItemized[Out any](f value.Format, data []byte) (v batchValues[Out], final []int, err error) {
	r, err := value.Decode[itemized](value.OfPool, data)
	if err != nil {
		return v, nil, err
	}

	v = batchValues[Out]{Values: make([]Out, len(r.Values)), Failed: r.Failed}
	hasFailed := map[int]bool{}
	for _, failure := range r.Failed {
		hasFailed[failure.Index] = true
	}
	for i, encoded := range r.Values {
		if hasFailed[i] {
			continue
		}
		if v.Values[i], err = value.Unmarshal[Out](f, encoded); err != nil {
			return v, nil, err
		}
	}
	return v, r.Final, nil
}
