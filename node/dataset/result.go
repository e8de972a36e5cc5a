package dataset

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/exec/record"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Result is what a job of a pipeline gives, or will. Its methods may be called from
// any goroutine.
type Result[T any] struct {
	Job protocol.CID // with which node's methods, and commands, say more

	node   *node.Node
	hashed bool
}

// Handle names a result, for the argument of another pipeline: see From.
type Handle[T any] struct {
	Job        string
	Partitions int
	Hashed     bool // it is a set of pairs in partitions by their keys
}

// Wait returns when the job has ended. It fails with node.ErrJobFailed, which says
// which operation failed, and with node.ErrUnknownJob.
func (r *Result[T]) Wait(ctx context.Context) error {
	st, err := r.node.Wait(ctx, r.Job, nil)
	if err == nil && (st.State == protocol.StateFailed || st.State == protocol.StateCancelled) {
		err = fmt.Errorf("%w: %s", node.ErrJobFailed, st.Error)
	}
	return err
}

// Handle names the result once the job has ended. It fails as Wait does.
func (r *Result[T]) Handle(ctx context.Context) (Handle[T], error) {
	if err := r.Wait(ctx); err != nil {
		return Handle[T]{}, err
	}
	parts, err := r.node.Parts(ctx, r.Job)
	return Handle[T]{r.Job.String(), len(parts), r.hashed}, err
}

// errEnough ends the fetching of a result of which no more is wanted.
var errEnough = errors.New("no more of the result is wanted")

// records calls each with the elements of all partitions in order, each valid until
// the next.
func (r *Result[T]) records(ctx context.Context, each func(partition int, rec record.Record) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	in, out := io.Pipe()
	fetched := make(chan error, 1)
	go func() {
		_, err := r.node.Result(ctx, r.Job, out)
		_ = out.CloseWithError(err) // it always returns nil
		fetched <- err
	}()
	err := split(in, each)
	if err == nil {
		return <-fetched
	}
	cancel()
	_ = in.CloseWithError(errEnough) // it always returns nil
	<-fetched
	return err
}

// split calls each with the records of a result and the number of their partition.
func split(in io.Reader, each func(partition int, rec record.Record) error) error {
	partition := -1
	for reader := record.NewReader(record.Pairs, in); ; {
		rec, err := reader.Next()
		switch {
		case err == io.EOF: // a reader's own end is never wrapped
			return nil
		case err != nil:
			return err
		case string(rec.Order) == headerMark:
			partition++
			continue
		case partition < 0:
			return errors.New("the job is none of a pipeline of this version")
		}
		if err := each(partition, rec); err != nil {
			return err
		}
	}
}

// elements calls each with all elements in order.
func (r *Result[T]) elements(ctx context.Context, each func(partition int, v T) error) error {
	c, err := recordsOf[T]()
	if err != nil {
		return err
	}
	return r.records(ctx, func(partition int, rec record.Record) error {
		v, err := c.decode(rec)
		if err != nil {
			return fmt.Errorf("decoding an element of partition %d: %w", partition, err)
		}
		return each(partition, v)
	})
}

// All are the elements in order, as they are fetched, and at last the error, if
// there is one: those of node.Result.
func (r *Result[T]) All(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		err := r.elements(ctx, func(_ int, v T) error {
			if !yield(v, nil) {
				return errEnough
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnough) {
			var none T
			yield(none, err)
		}
	}
}

// Collect are all elements in order. It fails as node.Result does.
func (r *Result[T]) Collect(ctx context.Context) ([]T, error) { return r.take(ctx, -1) }

// Take are the first n elements. It fails as node.Result does.
func (r *Result[T]) Take(ctx context.Context, n int) ([]T, error) { return r.take(ctx, max(n, 0)) }

func (r *Result[T]) take(ctx context.Context, n int) ([]T, error) {
	var out []T
	if n == 0 {
		return nil, nil
	}
	for v, err := range r.All(ctx) {
		if err != nil {
			return out, err
		}
		if out = append(out, v); len(out) == n {
			break
		}
	}
	return out, nil
}

// Only is the only element: what a pipeline gives that ends in the set of a value.
// It fails as node.Result does, and where there is another number of elements.
func (r *Result[T]) Only(ctx context.Context) (v T, err error) {
	all, err := r.Take(ctx, 2)
	if err == nil && len(all) != 1 {
		err = fmt.Errorf("the result has %d elements or more, and not one", len(all))
	}
	if err != nil {
		return v, err
	}
	return all[0], nil
}

// Count is how many elements there are. It fetches them; a pipeline that ends in
// CountSet does not. It fails as node.Result does.
func (r *Result[T]) Count(ctx context.Context) (int64, error) {
	n := int64(0)
	err := r.records(ctx, func(int, record.Record) error { n++; return nil })
	return n, err
}

// Counters are the sums of the counters of that name in all tasks of the pipeline
// (see Flow.Counter), each task counted once. An operation that several stages
// run counts in each: Cache what is to be counted once. It fails with
// node.ErrUnknownJob.
func (r *Result[T]) Counters(ctx context.Context) (map[string]int64, error) {
	all, err := r.node.Counters(ctx, r.Job)
	out := map[string]int64{}
	for _, c := range all {
		if c.Group == counterGroup {
			out[c.Name] = c.Value
		}
	}
	return out, err
}

// SaveText writes the elements as lines into files part-00000, part-00001 and so
// on of the new folder dir, one for each partition: pairs as key, TAB and value,
// all else as fmt.Print does. It fails as node.Result does, with fs.ErrExist, and
// as the disk does.
func (r *Result[T]) SaveText(ctx context.Context, dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("saving a result: %w", err)
	}
	to := textParts{dir: dir}
	err := r.elements(ctx, func(partition int, v T) error { return to.write(partition, v) })
	if err == nil {
		var parts []protocol.CID
		if parts, err = r.node.Parts(ctx, r.Job); err == nil {
			err = to.begin(len(parts) - 1) // the last ones may be empty
		}
	}
	if err := errors.Join(err, to.end()); err != nil {
		return fmt.Errorf("saving a result: %w", err)
	}
	return nil
}

// textParts writes lines to the files of partitions, one after another.
type textParts struct {
	dir  string
	next int // the first that is not begun
	file *os.File
	w    *bufio.Writer
}

// begin goes on to a partition, and leaves those empty that it passes.
func (t *textParts) begin(partition int) error {
	for t.next <= partition {
		if err := t.end(); err != nil {
			return err
		}
		f, err := os.Create(filepath.Join(t.dir, fmt.Sprintf("part-%05d", t.next)))
		if err != nil {
			return err
		}
		t.file, t.w = f, bufio.NewWriter(f)
		t.next++
	}
	return nil
}

func (t *textParts) write(partition int, v any) error {
	if err := t.begin(partition); err != nil {
		return err
	}
	if pair, ok := v.(interface{ line() string }); ok {
		_, err := fmt.Fprintln(t.w, pair.line())
		return err
	}
	_, err := fmt.Fprintln(t.w, v)
	return err
}

func (p Pair[K, V]) line() string { return fmt.Sprintf("%v\t%v", p.Key, p.Value) }

func (t *textParts) end() error {
	if t.file == nil {
		return nil
	}
	err := errors.Join(t.w.Flush(), t.file.Close())
	t.file = nil
	return err
}
