package receive

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

// A task may replace a directory with a file or a link, and the other way around. What is here then goes to the
// backups as a whole.

func wasLink(f shellcmd.File) bool { return f.New == 0 && f.Was != nil && f.Was.Link != nil }

// looksLike reports whether a local entry looks like an input, which may be nil.
func looksLike(was *shellcmd.Version, name string, info fs.FileInfo) bool {
	if was == nil || was.Link == nil || !isLink(info) {
		return was.Matches(info)
	}
	if target, _ := os.Readlink(name); target == string(was.Link) {
		return true
	}
	// A link to a directory is sent with the direct path.
	here, err := physical(name)
	sent, _ := physical(filepath.Dir(name) + "/" + string(was.Link)) // "" differs
	return err == nil && here == sent
}

// relative returns the path from r.Dir to a name without following links, and whether it is below r.Dir.
func (r *Receiver) relative(name string) (fromDir string, below bool) {
	fromDir, _ = filepath.Rel(filepath.Clean(r.Dir), name) // "" is not local
	return fromDir, fromDir != "." && filepath.IsLocal(fromDir)
}

// clearDirs displaces the file or the link that is where a returned entry needs a directory. It reports false
// if that has to stay. Of the parents, it considers only those below r.Dir, because the worker counts them.
func (r *Receiver) clearDirs(f shellcmd.File, to string, task comparison) (isFree bool, err error) {
	dirs := []string{filepath.Clean(to)}
	for len(dirs) <= f.New {
		parent := filepath.Dir(dirs[len(dirs)-1])
		if _, below := r.relative(parent); !below {
			break
		}
		dirs = append(dirs, parent)
	}
	for up := len(dirs) - 1; up > 0 || up == 0 && f.Folder; up-- {
		info, err := os.Lstat(dirs[up])
		if err != nil || info.IsDir() { // creating the entry reports an error
			continue
		}
		isSwapped := up == f.New && f.Was != nil && !f.Was.Folder
		isKnown := isSwapped && looksLike(f.Was, dirs[up], info)
		if up == 0 && task.knows(info) != unknown {
			isKnown = true
		}
		switch {
		case isLink(info) && !isSwapped && !isKnown: // it is followed
			continue
		case !isKnown && r.Existing == Refuse:
			r.refused.add(to, "")
			return false, nil
		}
		return true, r.displace(dirs[up])
	}
	return true, nil
}

// displace moves an entry to the backups, for one of another kind.
func (r *Receiver) displace(name string) error {
	if err := r.backUp(name, name, &r.replaced, nil); err != nil {
		return err
	}
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r.record(name, nil)
	return nil
}

// isBelowReturned reports whether one of the parents of a path has been written as a file or a link.
func (r *Receiver) isBelowReturned(name string) bool {
	for dir := filepath.Dir(filepath.Clean(name)); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if r.written[dir] != nil {
			return true
		}
	}
	return false
}
