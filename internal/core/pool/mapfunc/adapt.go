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
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxLine bounds one encoded item.
	maxLine = 64 << 20
	// maxStack bounds the stack that is reported for an item that panicked.
	maxStack = 8 << 10
	// argsPrefix marks the arguments of a map. Other jobs may call the same function with their own.
	argsPrefix = "map1 "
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

// Adapt implements node.MapFunc. The returned function answers a call if its context has one, and
// otherwise maps the lines of a task's input.
func Adapt[In, Out any](f func(context.Context, In) (Out, error)) task.Func {
	return func(ctx context.Context, in io.Reader, out, _ io.Writer) error {
		if b := calls.BatchOf(ctx); b != nil {
			return mapBatch(ctx, b, f)
		}
		lines := bufio.NewScanner(in)
		lines.Buffer(nil, maxLine)
		args, index := argsOf(ctx)
		for lines.Scan() {
			line, err := mapLine(ctx, args, index, f, lines.Bytes())
			if err != nil {
				return err
			}
			if _, err := out.Write(line); err != nil {
				return fmt.Errorf("writing a value: %w", err)
			}
			if index >= 0 {
				index++
			}
		}
		return lines.Err()
	}
}

// mapLine calls f with one item, and returns the line with its value or, in a partial result, its
// failure.
func mapLine[In, Out any](ctx context.Context, args jobArgs, index int, f func(context.Context, In) (Out, error), item []byte) (line []byte, err error) {
	if index >= 0 {
		defer func() { // callers of earlier releases parse the text of the panic or the error
			switch p := recover(); {
			case p != nil && args.Partial:
				line, err = failureLine(describePanic(p)), nil
			case p != nil:
				task.BlameItem(ctx, index, describePanic(p).Text)
				panic(fmt.Sprintf("item %d: %v%s", index, p, panicLocation())) // the task's log gets both stacks
			case err != nil && args.Partial && ctx.Err() == nil:
				line, err = failureLine(itemFailure{Text: err.Error()}), nil
			case err != nil:
				task.BlameItem(ctx, index, err.Error())
				err = fmt.Errorf("item %d: %w", index, err)
			}
		}()
	}
	var in In
	if err := json.Unmarshal(item, &in); err != nil {
		return nil, fmt.Errorf("decoding an item: %w", err)
	}
	value, err := callWithin(ctx, args.Limit, f, in)
	if err != nil {
		return nil, err
	}
	if line, err = json.Marshal(value); err != nil {
		return nil, fmt.Errorf("encoding a value: %w", err)
	}
	if args.Partial {
		line = append([]byte{valueMark}, line...)
	}
	return append(line, '\n'), nil
}

func failureLine(f itemFailure) []byte {
	line, _ := json.Marshal(f) // cannot fail for strings
	return append(append([]byte{failureMark}, line...), '\n')
}

// mapBatch calls f with each item of a call, and sets the reply.
func mapBatch[In, Out any](ctx context.Context, b *calls.Batch, f func(context.Context, In) (Out, error)) error {
	marshal, unmarshal := calls.Marshal, calls.Unmarshal
	if calls.IsJSON(b.Call) {
		marshal, unmarshal = json.Marshal, json.Unmarshal
	}
	var q calls.Items[In]
	if err := unmarshal(b.Call, &q); err != nil {
		return fmt.Errorf("decoding the items: %w", err)
	}
	a := calls.Values[Out]{Values: make([]Out, len(q.Items))}
	for i, in := range q.Items {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		var failure itemFailure
		if a.Values[i], failure = callSafely(ctx, q.Limit, f, in); failure.Text != "" {
			a.Failed = append(a.Failed, calls.Failure{Index: i, Node: []byte(b.Node), Text: failure.Text, Log: failure.Log})
		}
	}
	reply, err := marshal(a)
	if err != nil {
		return fmt.Errorf("encoding the values: %w", err)
	}
	if len(reply) > protocol.MaxCall {
		return fmt.Errorf("the values of %d items have %d bytes; the limit for a reply is %d", len(q.Items), len(reply), protocol.MaxCall)
	}
	b.Reply = reply
	return nil
}

// callSafely calls f, and converts an error or a panic to a failure.
func callSafely[In, Out any](ctx context.Context, limit time.Duration, f func(context.Context, In) (Out, error), in In) (value Out, failure itemFailure) {
	defer func() {
		if p := recover(); p != nil {
			failure = describePanic(p)
		}
	}()
	result, err := callWithin(ctx, limit, f, in)
	if err != nil {
		return value, itemFailure{Text: cmp.Or(err.Error(), "an error without a message")}
	}
	return result, failure
}

// callWithin calls f with a context that is canceled after limit, if that is positive.
func callWithin[In, Out any](ctx context.Context, limit time.Duration, f func(context.Context, In) (Out, error), in In) (Out, error) {
	if limit <= 0 {
		return f(ctx, in)
	}
	timed, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	value, err := f(timed, in)
	if err != nil && ctx.Err() == nil && errors.Is(timed.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("it took longer than its limit of %s: %w", limit, err)
	}
	return value, err
}

// describePanic must be called from the deferred function that recovered p.
func describePanic(p any) itemFailure {
	stack := debug.Stack()
	return itemFailure{fmt.Sprintf("panicked: %v%s", p, panicLocation()), string(stack[:min(len(stack), maxStack)])}
}

// panicLocation names the line that panicked. It must be called during a deferred function.
func panicLocation() string {
	const maxDepth = 64
	pcs := make([]uintptr, maxDepth)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(1, pcs)])
	for panicking := false; ; {
		frame, more := frames.Next()
		if panicking && !strings.HasPrefix(frame.Function, "runtime.") {
			return fmt.Sprintf(" (at %s:%d)", filepath.Base(frame.File), frame.Line)
		}
		panicking = panicking || frame.Function == "runtime.gopanic"
		if !more {
			return ""
		}
	}
}
