package dataset

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"runtime/debug"
	"slices"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// run is the state of one running task.
// Elements are pushed through the operations, which is faster than pulling them.
type run struct {
	ctx   context.Context // stored here because emit functions take no context
	inv   *node.Invocation
	stage *stage
	// beside opens a side input.
	beside func(ctx context.Context, i int) (io.ReadCloser, error)
	// scratch creates a file for data that does not fit in memory.
	scratch func() (*os.File, error)
	out     *record.Writer
	log     io.Writer
	at      *op // the operation whose function was called last, to attribute panics
	steps   uint
}

// errStop stops reading early.
var errStop = errors.New("the remaining elements are not needed")

// tick checks for cancellation periodically. Loops that may run for long without I/O must call it.
func (r *run) tick() error {
	const every = 1 << 10
	if r.steps++; r.steps%every == 0 {
		return r.ctx.Err()
	}
	return nil
}

// runStage runs one task of a stage, or the stage's combiner.
func (r *run) runStage(s *stage, combine bool, out io.Writer) (err error) {
	r.stage = s
	r.out = record.NewWriter(record.Pairs, out)
	defer func() {
		if p := recover(); p != nil {
			err = r.panicked(p)
		}
	}()
	if combine {
		err = s.target.exchange.combine(r)
	} else {
		err = s.body(r)
	}
	if err == nil {
		err = r.out.Flush()
	}
	if err == nil && !combine && s.mode != sampling { // sampled elements are read again later
		s.end.flow.reportCounters(r.log)
	}
	return err
}

// panicked converts a panic to an error that names the operation.
func (r *run) panicked(p any) error {
	what := "outside of any operation"
	if r.at != nil {
		what = "the function of " + r.at.String()
	}
	fmt.Fprintf(r.log, "panic in %s: %v\n\n%s", what, p, debug.Stack())
	return &subprocess.Error{Kind: protocol.FailTrap, Text: fmt.Sprintf("%s panicked: %v", what, p)}
}

// reportCounters writes the counters to the task's log, from which the node collects them.
func (f *Flow) reportCounters(log io.Writer) {
	for _, c := range f.counters {
		if n := c.n.Load(); n != 0 {
			fmt.Fprintf(log, "reporter:counter:%s,%s,%d\n", counterGroup, c.name, n)
		}
	}
}

const counterGroup = "dataset"

// stream returns the task's input stream i. If the task lacks it, the first read fails.
func (r *run) stream(i int) io.Reader {
	if i < len(r.inv.Streams) {
		return r.inv.Streams[i]
	}
	return stream.Fail(fmt.Errorf("the task has %d streams, but its pipeline needs at least %d", len(r.inv.Streams), i+1))
}

// each passes all elements of the task's only stream to emit.
func (c recordCodec[T]) each(r *run, emit func(T) error) error {
	return decodeEach(r, record.NewReader(record.Pairs, r.stream(0)), c, emit)
}

// eachStored is [recordCodec.each] for the stored output of other stages.
func eachStored[T any](r *run, emit func(T) error) error {
	c, err := recordsOf[T]()
	if err != nil {
		return err
	}
	return c.each(r, emit)
}

// decodeEach decodes all records of a stream and passes them to emit.
func decodeEach[T any](r *run, in *record.Reader, c recordCodec[T], emit func(T) error) error {
	for {
		rec, err := in.Next()
		if err == io.EOF { // readers return io.EOF unwrapped
			return nil
		}
		if err != nil {
			return err
		}
		v, err := c.decode(rec)
		if err != nil {
			return err
		}
		if err := r.tick(); err != nil {
			return err
		}
		if err := emit(v); err != nil {
			return err
		}
	}
}

// eachBeside passes the elements of the side data that holds an operation's output to emit.
func eachBeside[T any](r *run, o *op, emit func(T) error) error {
	c, err := recordsOf[T]()
	if err != nil {
		return err
	}
	i := slices.Index(r.stage.besideOps, o)
	if i < 0 {
		return fmt.Errorf("the output of %s is not side data of the stage %s", o, r.stage.name)
	}
	in, err := r.beside(r.ctx, i)
	if err != nil {
		return err
	}
	return errors.Join(decodeEach(r, record.NewReader(record.Pairs, in), c, emit), in.Close())
}

// emitAll passes the elements of a slice to emit.
func emitAll[T any](all []T, emit func(T) error) error {
	for _, v := range all {
		if err := emit(v); err != nil {
			return err
		}
	}
	return nil
}

// writer returns a function that writes each element of s as a record for the operation o.
func writer[T any](s Set[T], o *op, encode func(to *record.Record, v T) error) func(r *run) error {
	return func(r *run) error {
		var to record.Record
		return s.each(r, func(v T) error {
			r.at = o
			if err := encode(&to, v); err != nil {
				return err
			}
			return r.out.Write(to)
		})
	}
}

// cursor reads sorted records, one key at a time.
type cursor struct {
	r    *run
	in   *record.Reader
	rec  record.Record // the next record, if more is set
	more bool
	err  error
}

// cursor returns a cursor for stream i.
func (r *run) cursor(i int) (*cursor, error) {
	c := &cursor{r: r, in: record.NewReader(record.Pairs, r.stream(i))}
	c.next()
	return c, c.err
}

func (c *cursor) next() {
	err := c.in.Scan(&c.rec)
	if err == nil {
		err = c.r.tick()
	}
	c.more = err == nil
	if err != nil && err != io.EOF { // readers return io.EOF unwrapped
		c.err = err
	}
}

// at reports whether the next record has the key.
func (c *cursor) at(key []byte) bool { return c.more && string(c.rec.Key) == string(key) }

// skip discards the rest of a group, and returns any error from reading it.
func (c *cursor) skip(key []byte) error {
	for c.at(key) {
		c.next()
	}
	return c.err
}

// values yields the remaining values of a group, once. Errors are returned by skip.
func values[V any](c *cursor, key []byte, v codec[V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		for c.at(key) {
			value, err := v.decode(c.rec.Value)
			if err != nil {
				c.err, c.more = err, false
				return
			}
			c.next()
			if !yield(value) {
				return
			}
		}
	}
}

// emitter adapts emit for user functions, which do not handle errors. It records the first error
// and then drops further elements.
type emitter[T any] struct {
	r    *run
	op   *op
	emit func(T) error
	err  error
}

func (e *emitter[T]) send(v T) {
	if e.err == nil {
		e.err = e.emit(v)
		e.r.at = e.op // control returns to the user's function
	}
}

// from returns the elements of a set's partition as a sequence for a user function. It stores any
// error in *err.
func from[T any](r *run, s Set[T], o *op, err *error) iter.Seq[T] {
	return func(yield func(T) bool) {
		*err = s.each(r, func(v T) error {
			r.at = o
			if !yield(v) {
				return errStop
			}
			return nil
		})
		if errors.Is(*err, errStop) {
			*err = nil
		}
		r.at = o
	}
}
