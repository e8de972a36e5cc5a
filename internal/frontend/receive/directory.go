package receive

import (
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// othersBits are the permissions of everyone but the owner.
const othersBits fs.FileMode = 0o077

// makeDir creates a returned directory with its mode less the umask. The owner keeps all permissions, because
// this task and later ones have yet to fill it.
//
// An existing directory keeps its mode, unless the returned one is private and mayClose is set.
func (r *Receiver) makeDir(to string, mode fs.FileMode, mayClose bool) error {
	info, err := r.lstat(to)
	if err != nil {
		parent, _ := filepath.Split(to)
		if err := r.target().makeDirs(parent+".", 0o777); err != nil {
			return err
		}
	}
	if err != nil || !info.IsDir() {
		return r.target().makeDirs(to, mode.Perm()|0o700)
	}

	if r.isDryRun() {
		return nil
	}
	_, below := r.relative(to)
	becamePrivate := mode&othersBits == 0 && info.Mode()&othersBits != 0
	if mayClose && below && becamePrivate {
		_ = os.Chmod(to, info.Mode()&^othersBits) // another user may own it, or the disk may have no modes
	}
	return nil
}

// openDir is like open for a directory.
func (r *Receiver) openDir(f shellcmd.File, to string, task comparison) error {
	if f.Attrs == nil {
		return r.makeDir(to, 0o777, false)
	}
	// A worker also makes those directories private that only lead to an input, and reports them as inputs.
	wasInput := f.New == 0 && f.Was != nil && f.Was.Folder
	mayClose := !wasInput && r.Existing != Refuse
	if info, err := r.lstat(to); err == nil && task.knows(info) == input {
		mayClose = true
	}
	return r.makeDir(to, f.Attrs.Mode(), mayClose)
}
