package checkpoint

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/job/jobtest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

const state = shellcmd.CheckpointPath

func emptyRoot(t testing.TB) *os.Root {
	root, err := os.OpenRoot(t.TempDir())
	jobtest.Must(t, err)
	t.Cleanup(func() { root.Close() })
	return root
}

// taskRoot returns a task's directory before its first checkpoint.
func taskRoot(t testing.TB) *os.Root {
	root := emptyRoot(t)
	jobtest.Must(t, root.Mkdir(shellcmd.CheckpointDir, 0o700))
	return root
}

func mustList(t *testing.T, root *os.Root) listing {
	files, err := list(root)
	jobtest.Must(t, err)
	return files
}

func TestDirectoryRoundTrip(t *testing.T) {
	from, to := taskRoot(t), emptyRoot(t)
	jobtest.Must(t, errors.Join(
		from.MkdirAll(state+"/step-5/empty", 0o700), from.WriteFile(state+"/step-5/model\xff", []byte("weights"), 0o700),
		from.Symlink("step-5", state+"/latest"), from.WriteFile(state+".tmp", []byte("unfinished"), 0o600),
	))
	var archive bytes.Buffer
	jobtest.Must(t, snapshot(&archive, from, mustList(t, from)))
	jobtest.Must(t, extract(to, &archive))
	if text, err := to.ReadFile(state + "/latest/model\xff"); err != nil || string(text) != "weights" {
		t.Errorf("the file has %q, %v", text, err)
	}
	want, got := mustList(t, from), mustList(t, to)
	if len(got) != len(want) {
		t.Fatalf("%d entries, want %d", len(got), len(want))
	}
	for i, e := range want {
		if got[i].name != e.name || got[i].info.Mode() != e.info.Mode() || e.info.Mode().IsRegular() && !got[i].info.ModTime().Equal(e.info.ModTime()) {
			t.Errorf("%s was restored as %v", e.name, got[i])
		}
	}
	if _, err := to.Stat(state + ".tmp"); err == nil {
		t.Error("a temporary file was restored")
	}
}

func TestOpenFileIsNotSaved(t *testing.T) {
	root := taskRoot(t)
	f, err := root.Create(state)
	jobtest.Must(t, err)
	defer f.Close()
	if _, known := openForWriting(f); !known {
		needs.NotRun(t, "this system cannot tell whether a file is open for writing")
	}
	_, err = f.WriteString("the first half")
	jobtest.Must(t, err)
	if _, err := awaitQuiet(t.Context(), root, mustList(t, root)); !errors.Is(err, errBusy) {
		t.Errorf("while the file is open: %v", err)
	}
	jobtest.Must(t, f.Close())
	if _, err := awaitQuiet(t.Context(), root, mustList(t, root)); err != nil {
		t.Errorf("after the file was closed: %v", err)
	}
}

// interrupter calls a function during the first write.
type interrupter struct {
	io.Writer
	first func()
}

func (w *interrupter) Write(p []byte) (int, error) {
	if w.first != nil {
		w.first()
		w.first = nil
	}
	return w.Writer.Write(p)
}

func TestWriteDuringSnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		write func(*os.Root) error
		want  error
	}{
		"in place": {func(r *os.Root) error { return r.WriteFile(state, []byte("newer state"), 0o600) }, errBusy},
		"rename": {func(r *os.Root) error {
			return errors.Join(r.WriteFile(state+".tmp", []byte("newer state"), 0o600), r.Rename(state+".tmp", state))
		}, nil},
	} {
		root := taskRoot(t)
		jobtest.Must(t, root.WriteFile(state, []byte("old state"), 0o600))
		var archive bytes.Buffer
		err := snapshot(&interrupter{&archive, func() { jobtest.Must(t, c.write(root)) }}, root, mustList(t, root))
		if !errors.Is(err, c.want) || err == nil && !strings.Contains(archive.String(), "old state") {
			t.Errorf("%s: got %v, want %v and the old state", name, err, c.want)
		}
	}
}

func TestLinkOutOfTaskIsNotFollowed(t *testing.T) {
	root, other := taskRoot(t), taskRoot(t)
	jobtest.Must(t, errors.Join(other.WriteFile("file", []byte("not the task's"), 0o600), root.Symlink(other.Name()+"/file", state)))
	if files, err := list(root); err == nil {
		t.Errorf("listed %v", files)
	}
}

func FuzzExtract(f *testing.F) {
	for _, name := range []string{state, "../escape", "other"} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		jobtest.Must(f, errors.Join(w.WriteHeader(&tar.Header{Name: name}), w.Close()))
		f.Add(archive.Bytes())
	}
	f.Fuzz(func(t *testing.T, archive []byte) {
		root := emptyRoot(t)
		_ = extract(root, bytes.NewReader(archive))
		if entries, err := os.ReadDir(root.Name()); err != nil || len(entries) != 1 {
			t.Errorf("the directory holds %v, %v", entries, err)
		}
	})
}

func TestDirectoryThatBecameAPipeDoesNotBlock(t *testing.T) {
	root := taskRoot(t)
	jobtest.Must(t, syscall.Mkfifo(root.Name()+"/"+state, 0o600))
	if _, err := fs.ReadDir(taskFS{root: root}, state); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("got %v, want ENOTDIR", err)
	}
}
