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

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Result is the result of a pipeline's job, which may still be running. It is safe for concurrent
// use.
type Result[T any] struct {
	Job protocol.CID // identifies the job to package node and the meshnode command

	mesh    *Mesh
	hashed  bool
	shipped bool // this program submitted the job with its executable
}

// Handle refers to a result, and can be passed as the argument of another pipeline. See [From].
type Handle[T any] struct {
	Job        string
	Partitions int
	Hashed     bool // the result consists of pairs that are partitioned by key
}

// Wait waits for the job to end. It returns [node.ErrJobFailed], with the failed operation in its
// message, or [node.ErrUnknownJob].
func (r *Result[T]) Wait(ctx context.Context) error {
	st, err := r.mesh.jobs.Wait(ctx, r.Job, nil)
	if err == nil && (st.State == protocol.StateFailed || st.State == protocol.StateCancelled) {
		err = fmt.Errorf("%w: %s", node.ErrJobFailed, st.Error)
	}
	if err == nil && r.shipped {
		r.mesh.warnOfFailedStarts(ctx, r.Job)
	}
	return err
}

// Handle waits for the job to end, and returns a reference to its result. It returns the errors of
// Wait.
func (r *Result[T]) Handle(ctx context.Context) (Handle[T], error) {
	if err := r.Wait(ctx); err != nil {
		return Handle[T]{}, err
	}
	parts, err := r.mesh.jobs.Parts(ctx, r.Job)
	return Handle[T]{r.Job.String(), len(parts), r.hashed}, err
}

// errEnough stops fetching a result early.
var errEnough = errors.New("the rest of the result is not needed")

// records calls each with the records of all partitions in order. A record is valid only during the
// call.
func (r *Result[T]) records(ctx context.Context, each func(partition int, rec record.Record) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	in, out := io.Pipe()
	fetched := make(chan error, 1)
	go func() {
		_, err := r.mesh.jobs.Result(ctx, r.Job, out)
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

// split calls each with every record of a result and the index of its partition.
func split(in io.Reader, each func(partition int, rec record.Record) error) error {
	partition := -1
	for reader := record.NewReader(record.Pairs, in); ; {
		rec, err := reader.Next()
		switch {
		case err == io.EOF: // readers return io.EOF unwrapped
			return nil
		case err != nil:
			return err
		case string(rec.Order) == headerMark:
			partition++
			continue
		case partition < 0:
			return errors.New("the job is not a pipeline of this version")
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

// All yields the elements in order as they are fetched. If [node.Node.Result] fails, All yields its
// error last.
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

// Collect returns all elements in order. It returns the errors of [node.Node.Result].
func (r *Result[T]) Collect(ctx context.Context) ([]T, error) { return r.take(ctx, -1) }

// Take returns the first n elements. It returns the errors of [node.Node.Result].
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

// Only returns the single element of the result, such as that of a pipeline that ends in
// [CountSet]. It returns an error if the result cannot be fetched or does not have exactly one
// element.
func (r *Result[T]) Only(ctx context.Context) (v T, err error) {
	all, err := r.Take(ctx, 2)
	if err == nil && len(all) != 1 {
		err = fmt.Errorf("the result must have exactly one element, but reading up to two gave %d", len(all))
	}
	if err != nil {
		return v, err
	}
	return all[0], nil
}

// Count fetches the elements and returns their number. To avoid the transfer, end the pipeline in
// [CountSet]. Count returns the errors of [node.Node.Result].
func (r *Result[T]) Count(ctx context.Context) (int64, error) {
	n := int64(0)
	err := r.records(ctx, func(int, record.Record) error { n++; return nil })
	return n, err
}

// Counters returns the total of each counter by name; see [Flow.Counter]. Each task counts once,
// even if it ran twice. An operation that several stages compute counts in each of them, unless it
// is followed by [Cache]. Counters can return [node.ErrUnknownJob].
func (r *Result[T]) Counters(ctx context.Context) (map[string]int64, error) {
	all, err := r.mesh.jobs.Counters(ctx, r.Job)
	out := map[string]int64{}
	for _, c := range all {
		if c.Group == counterGroup {
			out[c.Name] = c.Value
		}
	}
	return out, err
}

// SaveText creates the directory dir and writes each partition to a file, part-00000, part-00001
// and so on. Each element is one line: a pair as its key, a tab and its value, and anything else as
// by fmt.Print. SaveText returns the errors of [node.Node.Result] and of the file system, including
// fs.ErrExist if dir exists.
func (r *Result[T]) SaveText(ctx context.Context, dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("saving a result: %w", err)
	}
	to := textParts{dir: dir}
	err := r.elements(ctx, func(partition int, v T) error { return to.write(partition, v) })
	if err == nil {
		var parts []protocol.CID
		if parts, err = r.mesh.jobs.Parts(ctx, r.Job); err == nil {
			err = to.begin(len(parts) - 1) // trailing partitions may be empty
		}
	}
	if err := errors.Join(err, to.end()); err != nil {
		return fmt.Errorf("saving a result: %w", err)
	}
	return nil
}

// textParts writes the files of consecutive partitions.
type textParts struct {
	dir  string
	next int // the first partition without a file
	file *os.File
	w    *bufio.Writer
}

// begin advances to a partition, and creates empty files for those it skips.
func (t *textParts) begin(partition int) error {
	for t.next <= partition {
		if err := t.end(); err != nil {
			return err
		}
		f, err := os.Create(filepath.Join(t.dir, fmt.Sprintf("part-%05d", t.next)))
		if err != nil {
			return err
		}
		t.file = f
		t.w = bufio.NewWriter(f)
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
