package result

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/base/cause"
)

func text(s string) func(io.Writer) error {
	return func(w io.Writer) error { _, err := io.WriteString(w, s); return err }
}

func wantFile(t *testing.T, path, want string) {
	t.Helper()
	got, err := os.ReadFile(path)
	if err != nil || string(got) != want {
		t.Errorf("%s holds %q, %v; want %q", path, got, err, want)
	}
}

func TestWriteFile(t *testing.T) {
	dir := t.TempDir()
	path, link := filepath.Join(dir, "out"), filepath.Join(dir, "link")
	if err := WriteFile(path, text("one")); err != nil {
		t.Fatal(err)
	}
	wantFile(t, path, "one")
	if err := errors.Join(os.Chmod(path, 0o640), os.Symlink("out", link), WriteFile(link, text("two"))); err != nil {
		t.Fatal(err)
	}
	wantFile(t, path, "two")
	if info, err := os.Lstat(path); err != nil || info.Mode() != 0o640 {
		t.Errorf("the file's mode became %v, %v", info.Mode(), err)
	}
	if info, err := os.Lstat(link); err != nil || info.Mode()&os.ModeSymlink == 0 {
		t.Errorf("the link was replaced: %v, %v", info.Mode(), err)
	}
}

// TestWriteFileOfLongName checks that the temporary file works next to a name of the maximum
// length.
func TestWriteFileOfLongName(t *testing.T) {
	path := filepath.Join(t.TempDir(), strings.Repeat("n", 255))
	if err := WriteFile(path, text("one")); err != nil {
		t.Fatal(err)
	}
	wantFile(t, path, "one")
}

// TestResultIntoTree checks that mesh:/PATH selects the shared tree for results and is refused for
// other outputs, unless a local directory is named "mesh:".
func TestResultIntoTree(t *testing.T) {
	t.Chdir(t.TempDir())
	o := Output{Path: "mesh:/data/out.txt"}
	if name, inTree := o.InTree(); !inTree || name != "/data/out.txt" || o.Check() != nil {
		t.Errorf("%q, %v, %v", name, inTree, o.Check())
	}
	var h *cause.HintError
	if err := CheckLocal(o.Path); !errors.As(err, &h) || !strings.Contains(h.Hint, "meshnode put - /data/out.txt") {
		t.Errorf("got %v", err)
	}
	if err := os.Mkdir("mesh:", 0o700); err != nil {
		t.Fatal(err)
	}
	o.Path = "mesh:/out.txt"
	if _, inTree := o.InTree(); inTree || CheckLocal(o.Path) != nil {
		t.Error("a local directory named mesh: was not used")
	}
}

func TestWriteFileIsAtomic(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "out")
	broken := errors.New("broken")
	for range 2 { // first without an existing file, then with one
		err := WriteFile(path, func(w io.Writer) error { return errors.Join(text("half")(w), broken) })
		if !errors.Is(err, broken) {
			t.Fatalf("got %v", err)
		}
		if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	wantFile(t, path, "old")
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("left behind: %v, %v", entries, err)
	}
}

func TestWriteFileKeepsDevices(t *testing.T) {
	if err := WriteFile(os.DevNull, text("gone")); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(os.DevNull); err != nil || info.Mode().IsRegular() {
		t.Errorf("%s became %v, %v", os.DevNull, info.Mode(), err)
	}
}
