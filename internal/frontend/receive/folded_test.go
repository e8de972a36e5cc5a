package receive

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// deliver returns an entry to r. A file holds its own name.
func deliver(t *testing.T, r *Receiver, f shellcmd.File, saw func(fs.FileInfo) bool) {
	t.Helper()
	if f.IsRegular() && !f.Removed {
		f.Size = int64(len(f.Name))
	}
	create := shellcmd.CreateFunc(func(f shellcmd.File) (io.WriteCloser, error) {
		return r.Merge(f, filepath.Join(r.Dir, f.Name), Sent{Saw: saw})
	})
	if err := create.Copy(f, strings.NewReader(f.Name)); err != nil {
		t.Fatal(err)
	}
}

func foldingReceiver(t *testing.T, existing Existing) *Receiver {
	r := &Receiver{Dir: t.TempDir(), Existing: existing}
	r.names.Folds = func(string, string) bool { return true }
	return r
}

func TestFoldedNamesFailAndAreKept(t *testing.T) {
	for _, existing := range []Existing{BackUp, Refuse, Replace} {
		for _, pair := range [][2]string{{"X.txt", "x.txt"}, {"D/a", "d/b"}, {"D", "d/b"}, {"caf\u00e9", "cafe\u0301"}} {
			r := foldingReceiver(t, existing)
			deliver(t, r, shellcmd.File{Name: pair[0]}, nil)
			deliver(t, r, shellcmd.File{Name: pair[1]}, nil)

			first, _ := os.ReadFile(filepath.Join(r.Dir, pair[0]))
			second, _ := os.ReadFile(filepath.Join(r.Dir, r.backupDir(), foldedDir+"1", pair[1]))
			var report strings.Builder
			r.Report(&report)
			if string(first) != pair[0] || string(second) != pair[1] || r.Changes().Count(Written) != 1 {
				t.Errorf("%q: the files have %q and %q, and %d count as written", pair, first, second, r.Changes().Count(Written))
			}
			if r.Err() == nil || !strings.Contains(report.String(), "are one name on this disk") {
				t.Errorf("%q: got %v, and the report %q", pair, r.Err(), &report)
			}
		}
	}
}

func TestChangeOfCaseRemovesNothing(t *testing.T) {
	r := foldingReceiver(t, BackUp)
	deliver(t, r, shellcmd.File{Name: "README"}, nil)
	old := filepath.Join(r.Dir, "readme")
	_ = os.Link(filepath.Join(r.Dir, "README"), old) // on a disk that folds, it exists already

	deliver(t, r, shellcmd.File{Name: "readme", Removed: true}, func(fs.FileInfo) bool { return true })
	if _, err := os.Lstat(old); err != nil || r.Err() != nil {
		t.Errorf("got %v and %v", err, r.Err())
	}
}

func TestDirectoriesKeepTheirModes(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	for name, c := range map[string]struct {
		local, returned, want fs.FileMode // a local mode of 0 means that it is missing
		wasInput, saw         bool
	}{
		"private":             {returned: 0o700, want: 0o700},
		"for a group":         {returned: 0o770, want: 0o750},
		"read-only":           {returned: 0o550, want: 0o750},
		"private here":        {local: 0o700, returned: 0o755, want: 0o700},
		"created there":       {local: 0o755, returned: 0o700, want: 0o700},
		"made private":        {local: 0o755, returned: 0o700, wasInput: true, saw: true, want: 0o700},
		"of an unknown input": {local: 0o755, returned: 0o700, wasInput: true, want: 0o755},
	} {
		r := &Receiver{Dir: t.TempDir()}
		dir := filepath.Join(r.Dir, "d")
		if c.local != 0 {
			if err := os.Mkdir(dir, c.local); err != nil {
				t.Fatal(err)
			}
		}
		f := shellcmd.File{Name: "d", Folder: true, Attrs: shellcmd.NewAttrs(c.returned, time.Now())}
		if c.wasInput {
			f.Was = &shellcmd.Version{Folder: true}
		}

		deliver(t, r, f, func(fs.FileInfo) bool { return c.saw })
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != c.want {
			t.Errorf("%s: got %v and %v, want the mode %v", name, info, err, c.want)
		}
	}
}

func TestBackupsArePrivate(t *testing.T) {
	r := &Receiver{Dir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(r.Dir, "key"), []byte("old"), 0o644); err != nil {
		t.Fatal(err)
	}
	deliver(t, r, shellcmd.File{Name: "key"}, nil)
	if info, err := os.Stat(filepath.Join(r.Dir, r.backupDir())); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("got %v and %v", info, err)
	}
}
