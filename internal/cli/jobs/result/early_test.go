package result

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

func cidOf(text string) protocol.CID { return protocol.NewCID(protocol.CodecRaw, []byte(text)) }

// fakeJob reports the tasks in running to the first request, and all tasks to later ones.
type fakeJob struct {
	parts   []string
	running []int
	lost    string // a part that fails after its first byte
	asked   bool
	read    int
}

func (j *fakeJob) Follow(ctx context.Context, _ protocol.CID, _ string, each func(api.TaskDone) error) (api.JobStatus, error) {
	first, order := !j.asked, j.running
	if j.asked = true; !first {
		order = []int{0, 1, 2}
	}
	for _, i := range order {
		if err := each(api.TaskDone{Index: i, Result: cidOf(j.parts[i]), Size: int64(len(j.parts[i]))}); err != nil {
			return api.JobStatus{}, err
		}
	}
	if first {
		<-ctx.Done()
	}
	return api.JobStatus{}, ctx.Err()
}

func (j *fakeJob) Cat(_ context.Context, id protocol.CID, w io.Writer) error {
	j.read++
	for _, text := range j.parts {
		if cidOf(text) == id && text != j.lost {
			_, err := io.WriteString(w, text)
			return err
		}
	}
	_, err := io.WriteString(w, j.lost[:1])
	return errors.Join(err, io.ErrUnexpectedEOF)
}

func (j *fakeJob) start(t *testing.T, path string) *Early {
	t.Helper()
	to, err := resolve(path)
	if err != nil {
		t.Fatal(err)
	}
	return startEarly(t.Context(), j, api.JobStatus{Parts: len(j.parts)}, path, to)
}

func rootOf(t *testing.T, texts []string) protocol.CID {
	t.Helper()
	var parts []unixfs.Part
	for _, p := range texts {
		parts = append(parts, unixfs.Part{CID: cidOf(p), Size: int64(len(p))})
	}
	root, _, err := unixfs.Concat(t.Context(), dag.AdderFor(dag.Discard), parts)
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func TestEarly(t *testing.T) {
	parts := []string{"a\n", "bb\n", "ccc\n"}
	for name, c := range map[string]struct {
		job   fakeJob
		final []string // nil if the job fails
		early int      // parts that are read before the job ends
		want  string
	}{
		"all parts early":        {fakeJob{running: []int{2, 0, 1}}, parts, 3, "a\nbb\nccc\n"},
		"a gap":                  {fakeJob{running: []int{0, 2}}, parts, 1, "a\nbb\nccc\n"},
		"a task ran differently": {fakeJob{running: []int{0, 1, 2}}, []string{"a\n", "BB\n", "ccc\n"}, 3, "old"},
		"a part is lost":         {fakeJob{running: []int{0, 1, 2}, lost: "bb\n"}, parts, 2, "old"},
		"the job fails":          {fakeJob{running: []int{0}}, nil, 1, "old"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path := filepath.Join(t.TempDir(), "out")
				if err := WriteFile(path, text("old")); err != nil {
					t.Fatal(err)
				}
				c.job.parts = parts
				e := c.job.start(t, path)
				synctest.Wait()
				if c.job.read != c.early {
					t.Errorf("read %d parts while the job ran, want %d", c.job.read, c.early)
				}
				wantFile(t, path, "old")
				if c.final != nil {
					if got := e.Finish(rootOf(t, c.final)); got != (c.want != "old") {
						t.Errorf("Finish returned %v", got)
					}
				}
				e.Close()
				wantFile(t, path, c.want)
				if left, err := os.ReadDir(filepath.Dir(path)); err != nil || len(left) != 1 {
					t.Errorf("the directory holds %v, %v", left, err)
				}
			})
		})
	}
}

// TestEarlyYieldsToChangedDestination checks that a file that became private while the job ran is
// not replaced with a readable one.
func TestEarlyYieldsToChangedDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "out")
		job := fakeJob{parts: []string{"a\n", "b\n", "c\n"}, running: []int{0, 1, 2}}
		e := job.start(t, path)
		defer e.Close()
		synctest.Wait()
		if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
			t.Fatal(err)
		}
		if e.Finish(rootOf(t, job.parts)) {
			t.Error("Finish replaced the file")
		}
		wantFile(t, path, "old")
	})
}
