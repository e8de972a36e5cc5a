package result

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// finishedTasks returns the finished output tasks of an ended job, in order. It drops their contents,
// which may not fit in memory, so the caller fetches each one later.
func finishedTasks(ctx context.Context, c *localapi.Client, st api.JobStatus) ([]api.TaskDone, error) {
	var done []api.TaskDone
	_, err := c.Follow(ctx, st.Job, "", func(d api.TaskDone) error {
		if d.Failed == "" {
			d.Content = nil
			done = append(done, d)
		}
		return nil
	})
	slices.SortFunc(done, func(a, b api.TaskDone) int { return cmp.Compare(a.Index, b.Index) })
	return done, err
}

// collectPartial writes the output of the finished tasks of a failed or cancelled job.
func (o Output) collectPartial(ctx context.Context, c *localapi.Client, st api.JobStatus, stdout, stderr io.Writer) error {
	done, err := finishedTasks(ctx, c, st)
	if err != nil {
		return err
	}
	fmt.Fprintf(stderr, "meshnode: warning: the job %s; this output comes from %d of its %s\n", endedText(st), len(done), quantity.Count(st.Parts, "task"))
	return o.writePieces(ctx, stdout, func(open openFunc) error {
		for _, d := range done {
			w, err := open(d.Index)
			if err == nil {
				err = c.Cat(ctx, d.Result, w)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// endedText describes how a job without a result ended.
func endedText(st api.JobStatus) string {
	if st.State == protocol.StateCancelled {
		return "was cancelled"
	}
	return "failed"
}

// openFunc returns the writer for the output of a task or command. It ends the previous one.
type openFunc func(index int) (io.Writer, error)

// writePieces calls write to fill the destination: with one file for each piece if it is a directory of parts,
// and otherwise with one piece after another.
func (o Output) writePieces(ctx context.Context, stdout io.Writer, write func(openFunc) error) error {
	concat := func(w io.Writer) error { return write(func(int) (io.Writer, error) { return w, nil }) }
	switch {
	case o.Path == "":
		return concat(stdout)
	case o.InBucket():
		return o.uploadPieces(ctx, write)
	case !o.Parts:
		return WriteFile(o.Path, concat)
	}
	return makeDir(o.Path, func(dir string) error {
		var last *os.File
		closeLast := func() error {
			if last == nil {
				return nil
			}
			return last.Close()
		}
		err := write(func(index int) (_ io.Writer, err error) {
			if err = closeLast(); err == nil {
				last, err = os.Create(filepath.Join(dir, partName(index)))
			}
			return last, err
		})
		return errors.Join(err, closeLast())
	})
}

// makeDir creates a directory atomically with the contents that fill writes.
func makeDir(path string, fill func(dir string) error) error {
	dir, err := os.MkdirTemp(filepath.Dir(path), ".meshnode-result-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) // does nothing after the rename
	if err := fill(dir); err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		return err
	}
	return os.Rename(dir, path)
}
