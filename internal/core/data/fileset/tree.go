package fileset

import (
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// Marker separates the part of a path that a task does not see from the part that it does, as in rsync.
const Marker = "/./"

// Glob returns the files of the shared tree that a path or a pattern selects, and counts the links that it
// has left out.
type Glob func(pattern string) (files []api.FileInfo, links int, err error)

// Selection is the part of the shared tree that one path gives to a task.
type Selection struct {
	Files   map[string]api.FileInfo // by their paths from the working directory
	Warning string
}

// Select resolves a path or a pattern of the shared tree. A task sees the part after the Marker, or else
// from the last element or the first wildcard on. It fails with fs.ErrNotExist if no file matches.
func Select(name string, glob Glob) (Selection, error) {
	clean := path.Clean(name)
	dir := path.Dir(clean)
	if at := strings.LastIndex(name, Marker); at >= 0 {
		dir = path.Clean(name[:at+1])
	} else if pattern := shellcmd.ParseReturn("", name); pattern.Glob != "" {
		dir = pattern.Root()
	}
	found, links, err := glob(clean)
	if err == nil && len(found) == 0 {
		err = fmt.Errorf("it matches no file: %w", fs.ErrNotExist)
	}
	if err != nil {
		return Selection{}, fmt.Errorf("%s%s: %w", api.TreePrefix, name, err)
	}
	s := Selection{Files: map[string]api.FileInfo{}}
	if links > 0 {
		s.Warning = fmt.Sprintf("%d of the entries of %s%s are symbolic links, and are not sent", links, api.TreePrefix, name)
	}
	named := strings.TrimSuffix(shellcmd.ParseReturn("", clean).Root(), "/") + "/"
	for _, f := range found {
		if !strings.HasPrefix(f.Path+"/", named) {
			return Selection{}, fmt.Errorf("%s%s leads through a symbolic link to %s; name its target instead", api.TreePrefix, name, f.Path)
		}
		s.Files[strings.TrimPrefix(strings.TrimPrefix(f.Path, dir), "/")] = f
	}
	return s, nil
}
