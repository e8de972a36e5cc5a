package node

import (
	"bufio"
	"bytes"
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

	"github.com/meshnode/meshnode/internal/job/calls"
)

// maxLine bounds one value of a typed function, encoded.
const maxLine = 64 << 20

// mapArgs are what Map tells the functions that MapFunc makes.
type mapArgs struct {
	First   []int         `json:"first"` // item of each task
	Limit   time.Duration `json:"limit,omitempty"`
	Partial bool          `json:"partial,omitempty"` // each line begins with valueMark or failureMark
}

// mapMark begins the arguments of Map: a job of another kind may call the same function
// with arguments of its own.
const mapMark = "map1 "

// What a line of a partial result begins with. No JSON does, so that the values of a
// function which knows nothing of partial results are not taken for such lines.
const (
	valueMark   = '='
	failureMark = '!'
)

func (a mapArgs) encode() Args {
	text, _ := json.Marshal(a) // numbers and truth values: it never fails
	return Args(mapMark + string(text))
}

// itemCalls are how one task calls its function.
type itemCalls struct {
	mapArgs
	next int // item; -1 when no Map calls
}

func itemCallsOf(ctx context.Context) itemCalls {
	none := itemCalls{next: -1}
	v := Of(ctx)
	if v == nil {
		return none
	}
	text, is := bytes.CutPrefix(v.Args, []byte(mapMark))
	var a mapArgs
	if !is || json.Unmarshal(text, &a) != nil || v.Index >= len(a.First) {
		return none
	}
	return itemCalls{a, a.First[v.Index]}
}

// MapFunc makes a typed function a Func: it is called with each item of a
// split in turn. Values travel as JSON, one a line.
func MapFunc[In, Out any](f func(ctx context.Context, in In) (Out, error)) Func {
	return func(ctx context.Context, in io.Reader, out, _ io.Writer) error {
		if b := calls.BatchOf(ctx); b != nil {
			return answerBatch(ctx, b, f)
		}
		lines := bufio.NewScanner(in)
		lines.Buffer(nil, maxLine)
		items := itemCallsOf(ctx)
		for lines.Scan() {
			line, err := callItem(ctx, items, f, lines.Bytes())
			if err != nil {
				return err
			}
			if _, err := out.Write(line); err != nil {
				return fmt.Errorf("writing a value: %w", err)
			}
			if items.next >= 0 {
				items.next++
			}
		}
		return lines.Err()
	}
}

// callItem calls f with one item and returns the line that tells its value or, in a
// partial result, its failure.
func callItem[In, Out any](ctx context.Context, c itemCalls, f func(context.Context, In) (Out, error), item []byte) (line []byte, err error) {
	if c.next >= 0 {
		defer func() {
			p := recover()
			switch {
			case p != nil && c.Partial:
				line, err = failureLine(fmt.Sprintf("panicked: %v%s", p, panicPlace()), debug.Stack()), nil
			case p != nil:
				panic(fmt.Sprintf("item %d: %v%s", c.next, p, panicPlace())) // the task's log has the stack, of both
			case err != nil && c.Partial && ctx.Err() == nil:
				line, err = failureLine(err.Error(), nil), nil
			case err != nil:
				err = fmt.Errorf("item %d: %w", c.next, err)
			}
		}()
	}
	var in In
	if err := json.Unmarshal(item, &in); err != nil {
		return nil, fmt.Errorf("decoding an item: %w", err)
	}
	value, err := callWithin(ctx, c.Limit, f, in)
	if err != nil {
		return nil, err
	}
	line, err = json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("encoding a value: %w", err)
	}
	if c.Partial {
		line = append([]byte{valueMark}, line...)
	}
	return append(line, '\n'), nil
}

// callWithin calls f with a context that ends after limit, if there is one.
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

// itemFailure is how the failure of one item travels in a partial result.
type itemFailure struct {
	Text string `json:"text"`
	Log  string `json:"log,omitempty"`
}

// maxItemLog bounds the stack that travels with each item that panicked.
const maxItemLog = 8 << 10

func failureLine(text string, log []byte) []byte {
	line, _ := json.Marshal(itemFailure{text, string(log[:min(len(log), maxItemLog)])}) // of texts: it never fails
	return append(append([]byte{failureMark}, line...), '\n')
}

// panicPlace names the line that panicked, for the deferred function that calls it.
func panicPlace() string {
	const deepest = 64
	pcs := make([]uintptr, deepest)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(1, pcs)])
	panicking := false
	for {
		frame, more := frames.Next()
		inRuntime := strings.HasPrefix(frame.Function, "runtime.")
		if panicking && !inRuntime {
			return fmt.Sprintf(" (at %s:%d)", filepath.Base(frame.File), frame.Line)
		}
		panicking = panicking || frame.Function == "runtime.gopanic"
		if !more {
			return ""
		}
	}
}
