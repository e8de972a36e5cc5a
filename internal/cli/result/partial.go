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
	"github.com/meshnode/meshnode/internal/cli/render"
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
	fmt.Fprintf(stderr, "meshnode: warning: the job %s; this output comes from %d of its %s\n", endedText(st), len(done), render.Count(st.Parts, "task"))
	if o.Parts {
		return makeFolder(o.Path, func(dir string) error {
			parts := &partFiles{dir: dir}
			for _, d := range done {
				w, err := parts.next(d.Index)
				if err == nil {
					err = c.Cat(ctx, d.Result, w)
				}
				if err != nil {
					return errors.Join(err, parts.close())
				}
			}
			return parts.close()
		})
	}
	return o.fill(stdout, func(w io.Writer) error {
		for _, d := range done {
			if err := c.Cat(ctx, d.Result, w); err != nil {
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

// fill calls write with standard output or the destination file.
func (o Output) fill(stdout io.Writer, write func(io.Writer) error) error {
	if o.Path == "" {
		return write(stdout)
	}
	return WriteFile(o.Path, write)
}

func partPath(dir string, index int) string {
	return filepath.Join(dir, fmt.Sprintf("part-%05d", index))
}

// makeFolder creates a directory atomically with the contents that fill writes.
func makeFolder(path string, fill func(dir string) error) error {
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
