package filetree

import (
	"io/fs"
	"os"
	"path/filepath"
)

// RemoveAll is like os.RemoveAll, even if a program has made subdirectories read-only. Whatever a
// program may have written must be removed with it.
func RemoveAll(dir string) error {
	if os.RemoveAll(dir) == nil {
		return nil
	}
	if parent, err := os.OpenRoot(filepath.Dir(dir)); err == nil {
		makeWritable(parent, filepath.Base(dir))
		parent.Close()
	}
	return os.RemoveAll(dir)
}

// makeWritable gives the owner full access to a tree of directories, as far as it can. It uses
// descriptors, because the tree may be deeper than a path can be long.
func makeWritable(parent *os.Root, name string) {
	if info, err := parent.Lstat(name); err != nil || !info.IsDir() || parent.Chmod(name, ownerAccess) != nil {
		return
	}
	dir, err := parent.OpenRoot(name)
	if err != nil {
		return
	}
	defer dir.Close()
	entries, _ := fs.ReadDir(dir.FS(), ".")
	for _, e := range entries {
		makeWritable(dir, e.Name())
	}
}
