package bundle

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/storage"
)

// entry is a file or a directory that a command gets.
type entry struct {
	local string
	info  fs.FileInfo // nil for a directory that only has to exist
}

// listing collects the files of one command by their names in the task's directory.
type listing struct {
	dir     string      // the command's working directory; see workDir
	bundle  fs.FileInfo // the bundle's own file, or nil
	entries map[string]entry
	skipped func(local string, mode fs.FileMode)
}

func (l *listing) name(remote string) string { return path.Join(l.dir, remote) }

func (l *listing) names() []string { return slices.Sorted(maps.Keys(l.entries)) }

// add adds a file, or a directory with everything in it.
func (l *listing) add(p Path) error {
	info, err := os.Stat(p.Local)
	if err != nil {
		return err
	}
	if !info.IsDir() && !info.Mode().IsRegular() { // opening a named pipe would block
		return fmt.Errorf("%q is %s, and only files and directories can be sent", p.Local, storage.KindOf(info.Mode()))
	}
	l.addDetours(p.Remote)
	return l.addTree(l.name(p.Remote), p.Local, info)
}

// addDetours adds the directories that a path such as a/../b passes through.
func (l *listing) addDetours(remote string) {
	parts := strings.Split(remote, "/")
	for i, part := range parts {
		if part != ".." || i == 0 {
			continue
		}
		name := l.name(path.Join(parts[:i]...))
		if _, known := l.entries[name]; !known && shellcmd.Inside(name) {
			l.entries[name] = entry{}
		}
	}
}

// addTree adds an entry and its descendants. Inside a directory, a symbolic link to a regular file
// is sent as that file, and other links and special files are skipped.
func (l *listing) addTree(name, local string, info fs.FileInfo) error {
	if old := l.entries[name]; old.info != nil && !os.SameFile(old.info, info) {
		return fmt.Errorf("%q and %q are different files, and the command would see both under one name; "+
			"name both by relative paths without symbolic links", old.local, local)
	}
	if l.entries[name] = (entry{local, info}); len(l.entries) > shellcmd.MaxFiles {
		return fmt.Errorf("with %q, the command has more than %d files; put them into an archive", local, shellcmd.MaxFiles)
	}
	if !info.IsDir() {
		return nil
	}
	children, err := os.ReadDir(local)
	if err != nil {
		return err
	}
	for _, d := range children {
		child := local + string(filepath.Separator) + d.Name() // Join would resolve ".." lexically
		info, err := os.Stat(child)
		if err != nil && d.Type()&fs.ModeSymlink == 0 {
			return err
		}
		if err != nil || !d.IsDir() && !info.Mode().IsRegular() {
			l.skipped(child, d.Type())
			continue
		}
		if os.SameFile(info, l.bundle) { // copying it into itself would never end
			continue
		}
		if err := l.addTree(name+"/"+d.Name(), child, info); err != nil {
			return err
		}
	}
	return nil
}
