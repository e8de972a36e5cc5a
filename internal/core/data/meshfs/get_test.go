package meshfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/filetree"
)

func TestGetLeavesOutFoldedNames(t *testing.T) {
	d := download{local: "copy"}
	for _, name := range []string{"/s", "/s/D", "/s/D/a", "/s/X", "/s/d", "/s/d/e", "/s/d/e/f", "/s/x", "/s/y"} {
		d.all = append(d.all, api.FileInfo{Path: name})
	}
	check(t, d.dropFolded(&filetree.Names{Folds: func(string, string) bool { return true }}))

	if kept := listPaths(d.all); kept != "/s, /s/D, /s/D/a, /s/X, /s/y" {
		t.Errorf("it copies %s", kept)
	}
	if err := d.foldError(); !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), "/s/d, /s/x") {
		t.Errorf("got %v", err)
	}
}

func TestGetKeepsTheModesOfDirectories(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	tree, to := newTree(t), filepath.Join(t.TempDir(), "copy")
	modes := map[string]fs.FileMode{"private": 0o700, "group": 0o750, "frozen": 0o555}
	check(t, tree.Mkdir(t.Context(), "/in", 0o755, false))
	for name, mode := range modes {
		check(t, tree.Mkdir(t.Context(), "/in/"+name, mode, false))
	}
	defer func() { _ = os.Chmod(filepath.Join(to, "frozen"), 0o700) }()

	for _, file := range []string{"first", "second"} {
		_, err := write(tree, "/in/frozen/"+file, file, nil)
		check(t, err)
		_, err = tree.Get(t.Context(), "/in", to, true, nil)
		check(t, err)
		for name, want := range modes {
			info, err := os.Stat(filepath.Join(to, name))
			check(t, err)
			if info.Mode().Perm() != want {
				t.Errorf("after the %s get, %s has the mode %v, want %v", file, name, info.Mode(), want)
			}
		}
	}
}
