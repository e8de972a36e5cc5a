package mapfunc

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/gofunc"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxLine bounds one encoded item.
	maxLine = 64 << 20
	// argsPrefix marks the arguments of a map. Other jobs may call the same function with their own.
	argsPrefix = "map1 "
	// callTime is the time after which a worker begins no further item of a call, if its caller allows that. Other work then
	// gets the slot, and the caller learns of failures. It is as long as a worker's turn in a slot.
	callTime = 100 * time.Millisecond
)

// The first byte of each line of a partial result. No JSON value begins with either, so the output
// of a function that does not support partial results is not mistaken for one.
const (
	valueMark   = '='
	failureMark = '!'
)

// jobArgs are the arguments that a map's job passes to the function.
type jobArgs struct {
	First   []int         `json:"first"` // the first item of each task
	Limit   time.Duration `json:"limit,omitempty"`
	Partial bool          `json:"partial,omitempty"`
}

func (a jobArgs) encode() api.Args {
	text, _ := json.Marshal(a) // cannot fail for these types
	return api.Args(argsPrefix + string(text))
}

// argsOf returns the arguments of the running task, and the index of its first item. The index is
// negative if the task is not part of a map.
func argsOf(ctx context.Context) (args jobArgs, first int) {
	if v := task.Of(ctx); v != nil {
		if text, ok := bytes.CutPrefix(v.Args, []byte(argsPrefix)); ok && json.Unmarshal(text, &args) == nil && v.Index < len(args.First) {
			return args, args.First[v.Index]
		}
	}
	return jobArgs{}, -1
}

// itemFailure is the encoding of a failed item in a partial result.
type itemFailure struct {
	Text string `json:"text"`
	Log  string `json:"log,omitempty"`
}

// Adapt implements node.MapFunc. The returned function answers a pool's call or a durable call if its context has one,
// and otherwise maps the lines of a task's input.
func Adapt[In, Out any](f func(context.Context, In) (Out, error)) task.Func {
	return adapter[In, Out]{f: f, loose: true}.run
}

// AdaptExactly is Adapt for package call; see value.Format.
func AdaptExactly[In, Out any](f func(context.Context, In) (Out, error)) task.Func {
	return adapter[In, Out]{f: f}.run
}

// adapter runs a typed function as a task.Func.
type adapter[In, Out any] struct {
	f     func(context.Context, In) (Out, error)
	loose bool
}

func (a adapter[In, Out]) run(ctx context.Context, in io.Reader, out, log io.Writer) error {
	if b := calls.BatchOf(ctx); b != nil {
		return a.mapBatch(ctx, b)
	}
	if v := task.Of(ctx); v != nil {
		if call, isDurable := ParseDurable(v.Args); isDurable {
			return a.callDurably(ctx, call, in, out, log)
		}
		if v.Generates() {
			return cause.Mark(errors.New("a typed function needs items, but its stage has no input"), task.ErrPermanent)
		}
	}
	args, first := argsOf(ctx)
	return a.mapLines(ctx, args, first, in, out, log)
}

// mapBatch calls the function with the items of a call, or with as many as begin within callTime, and sets the reply.
func (a adapter[In, Out]) mapBatch(ctx context.Context, b *calls.Batch) error {
	format := value.Format{Loose: a.loose}
	format.First, _ = value.Notations(b.Call)
	q, undecoded, err := decodeItems[In](format, b.Call)
	if err != nil {
		return err
	}

	var isLate atomic.Bool // which costs less than a look at the clock for each item
	if b.MayCut && len(q.Items) > 1 {
		defer time.AfterFunc(callTime, func() { isLate.Store(true) }).Stop()
	}
	r := reply[Out]{format: format, node: b.Node, values: make([]Out, len(q.Items))}
	next := 0
	mapRest := func() {
		for ; next < len(q.Items) && ctx.Err() == nil; next++ {
			if next > 0 && isLate.Load() {
				return
			}
			var failed *failure
			if undecoded != nil && undecoded[next] != nil {
				failed = decodingFailure(undecoded[next])
			} else {
				r.values[next], failed = callWithin(ctx, q.Limit, a.f, q.Items[next])
			}
			if failed != nil {
				r.fail(next, failed)
			}
		}
	}
	for !returns(mapRest) {
		r.fail(next, failureOf(gofunc.ErrExited))
		next++
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	scope.Of(ctx).Tally.Add(next, len(r.failed))
	r.values = r.values[:next]
	b.Reply, err = r.encode()
	return err
}

// mapLines calls the function with each line of in, and writes a line with its value or, in a partial result, its failure.
func (a adapter[In, Out]) mapLines(ctx context.Context, args jobArgs, index int, in io.Reader, out, log io.Writer) (err error) {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxLine)
	w := &lineWriter{isPartial: args.Partial, index: index, out: out, log: log}
	mapRest := func() {
		for err == nil && lines.Scan() {
			line, failed := a.mapLine(ctx, args, lines.Bytes())
			err = w.write(ctx, line, failed)
		}
	}
	for !returns(mapRest) {
		err = w.write(ctx, nil, failureOf(gofunc.ErrExited))
	}

	scope.Of(ctx).Tally.Add(w.runs, w.failures)
	return cmp.Or(err, lines.Err())
}

// lineWriter writes the outcomes of a task's items.
type lineWriter struct {
	isPartial bool
	index     int // of the next item; see blame
	out, log  io.Writer

	runs, failures int
}

// write writes the line of one item, or returns the error with which that item fails the task.
func (w *lineWriter) write(ctx context.Context, line []byte, failed *failure) error {
	w.runs++
	if failed != nil {
		w.failures++
	}
	switch {
	case failed == nil && w.isPartial:
		line = append([]byte{valueMark}, line...)
	case failed != nil && w.isPartial && ctx.Err() == nil:
		line = failureLine(failed)
	case failed != nil:
		return blame(ctx, w.index, failed, w.log)
	}

	if w.index >= 0 {
		w.index++
	}
	if _, err := w.out.Write(append(line, '\n')); err != nil {
		return fmt.Errorf("writing a value: %w", err)
	}
	return nil
}

func (a adapter[In, Out]) mapLine(ctx context.Context, args jobArgs, item []byte) ([]byte, *failure) {
	format := value.Format{First: value.JSON, Loose: a.loose}
	in, err := value.Decode[In](format, item)
	if err != nil {
		return nil, decodingFailure(err)
	}
	out, failed := callWithin(ctx, args.Limit, a.f, in)
	if failed != nil {
		return nil, failed
	}

	var line []byte
	if isMap := len(args.First) > 0; isMap {
		line, err = value.Encode(format, out)
	} else {
		line, err = value.EncodeText(a.loose, out)
	}
	if err != nil {
		return nil, encodingFailure(err)
	}
	return line, nil
}

func failureLine(f *failure) []byte {
	line, _ := json.Marshal(itemFailure{Text: f.Error(), Log: f.stack}) // cannot fail for strings
	return append([]byte{failureMark}, line...)
}

// blame fails a task because of one item, whose index is negative if the task is not part of a map.
func blame(ctx context.Context, index int, f *failure, log io.Writer) error {
	item := ""
	if index >= 0 {
		task.BlameItem(ctx, index, f.Error())
		item = fmt.Sprintf("item %d: ", index)
	}
	if f.panicked == nil {
		return fmt.Errorf("%s%w", item, f)
	}
	fmt.Fprintf(log, "panic: %v\n\n%s", f.panicked, f.stack)
	return &program.Error{Kind: protocol.FailTrap, Text: fmt.Sprintf("panicked: %s%v%s", item, f.panicked, f.location)}
}
