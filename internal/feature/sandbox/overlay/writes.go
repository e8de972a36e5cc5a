package overlay

import (
	"io/fs"
	"os"
	"path"
	"strings"
)

// The directories that a mount creates for the writes to it.
const (
	upperName = "image"
	workName  = "image.work"
)

// IsWriteDir reports whether a mount creates an entry of this name in its scratch.
func IsWriteDir(name string) bool { return name == upperName || name == workName }

// maxVisited bounds the entries that Written looks at.
const maxVisited = 10_000

// WritesTo returns where in its scratch a mount stores what is written below a resolved directory.
func WritesTo(dir string) string { return path.Join(upperName, dir) }

// Written returns the paths of regular files that were written below a resolved directory of the mount with the
// given scratch. It leaves out what it cannot read, and the entries for whose names from dir skip is true. No link
// leads it out of scratch.
func Written(scratch, dir string, skip func(name string) bool) (paths []string) {
	root, err := os.OpenRoot(scratch)
	if err != nil {
		return nil
	}
	defer root.Close()
	top, visited := WritesTo(dir), 0
	_ = fs.WalkDir(root.FS(), top, func(local string, entry fs.DirEntry, err error) error { // it returns no error
		if visited++; visited > maxVisited {
			return fs.SkipAll
		}
		name, isBelow := strings.CutPrefix(local, top+"/")
		if err != nil || !isBelow {
			return nil
		}
		switch isSkipped := skip(name); {
		case isSkipped && entry.IsDir():
			return fs.SkipDir
		case !isSkipped && entry.Type().IsRegular():
			paths = append(paths, path.Join(dir, name))
		}
		return nil
	})
	return paths
}
