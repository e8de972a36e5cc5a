package checkpoint

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/internal/sys/disk"
)

// The script controls everything in its directory, so all access goes through an os.Root, which no
// symbolic link can leave.

// Limits on a checkpoint together with its outputs.
const (
	MaxSize    = 64 << 30
	MaxEntries = fileset.MaxEntries
)

var (
	errBusy     = errors.New("the script keeps writing to it; write to $" + shellcmd.CheckpointVar + ".tmp, close that file, and rename it")
	errTooLarge = fmt.Errorf("with the outputs, it exceeds the limit of %d GiB or %d files", MaxSize>>30, MaxEntries)
)

// entry is a file, a directory or a symbolic link in a script's directory.
type entry struct {
	shellcmd.File
	info fs.FileInfo // nil if it was restored
}

// same reports whether two entries are one version of a file.
func (e entry) same(o entry) bool {
	sameKind := e.Folder == o.Folder && e.Link == o.Link
	if e.Name != o.Name || !sameKind || e.Size != o.Size {
		return false
	}
	if !e.IsRegular() {
		return true
	}
	if e.Attrs == nil || *e.Attrs != *o.Attrs {
		return false
	}
	return e.info == nil || os.SameFile(e.info, o.info)
}

// listing lists entries, with directories before their own.
type listing []entry

// sameState reports whether two listings have the same checkpoint. Only the second must be from the disk.
func (l listing) sameState(o listing) bool {
	inside := func(l listing) listing {
		return slices.DeleteFunc(slices.Clone(l), func(e entry) bool { return !strings.HasPrefix(e.Name, shellcmd.CheckpointDir+"/") })
	}
	if len(l) > 0 && l[0].info == nil { // a restored listing lacks the targets of links
		l, o = inside(l), inside(o)
	}
	return slices.EqualFunc(l, o, entry.same)
}

func (l listing) size() (n int64) {
	for _, e := range l {
		n += min(e.Size, MaxSize+1)
	}
	return n
}

// scriptDir is the directory of a running script.
type scriptDir struct {
	*os.Root
	command.ScriptStart
	physical string // Dir without symbolic links, as the script's getcwd returns it
	inputs   map[string]*inputDir
}

func openScriptDir(start command.ScriptStart) (*scriptDir, error) {
	physical, err := filepath.EvalSymlinks(start.Dir)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(start.Dir)
	return &scriptDir{root, start, physical, groupInputs(start.Inputs)}, err
}

// walk calls visit for an entry and, while that returns true, for its descendants. It leaves out special
// files, and what disappears meanwhile.
func (d *scriptDir) walk(name string, visit func(entry) (descend bool, err error)) error {
	info, err := d.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return nil
	case err != nil:
		return err
	case info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0:
		return nil // a special file
	}
	e := entry{shellcmd.Describe(name, info), info}
	if info.Mode()&fs.ModeSymlink != 0 {
		if e.File, err = d.link(name); err != nil {
			return errBusy
		}
	}
	if descend, err := visit(e); err != nil || !descend || !e.Folder {
		return err
	}
	dir, err := d.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0) // it may have become a named pipe
	if err != nil {
		return errBusy
	}
	names, err := dir.Readdirnames(-1)
	dir.Close()
	slices.Sort(names)
	for i := 0; err == nil && i < len(names); i++ {
		err = d.walk(path.Join(name, names[i]), visit)
	}
	return err
}

// link describes a symbolic link. A target in the script's directory becomes relative, because the next
// run has another directory.
func (d *scriptDir) link(name string) (shellcmd.File, error) {
	target, err := d.Readlink(name)
	for _, root := range []string{d.Dir, d.physical} {
		if inside, ok := strings.CutPrefix(target, root+"/"); ok {
			target, err = filepath.Rel(path.Dir(name), inside)
		}
	}
	return shellcmd.File{Name: name, Link: target}, err
}

// isTemporary reports whether an entry is one that the script is about to rename to its checkpoint.
func isTemporary(name string) bool {
	return path.Dir(name) == shellcmd.CheckpointDir && strings.Contains(path.Base(name), "tmp")
}

// state lists the checkpoint, and the files elsewhere in the directory to which it links. Temporary
// reports that the script has begun to write the next one.
func (d *scriptDir) state() (files listing, temporary bool, err error) {
	add := func(e entry) (bool, error) {
		switch {
		case isTemporary(e.Name):
			temporary = true
			return false, nil
		case len(files) == MaxEntries:
			return false, errTooLarge
		case e.Name != shellcmd.CheckpointDir:
			files = append(files, e)
		}
		return true, nil
	}
	err = d.walk(shellcmd.CheckpointDir, add)
	for _, e := range files { // only those so far
		if target, inside := e.target(); inside {
			err = cmp.Or(err, d.walk(target, add))
		}
	}
	return files, temporary, err
}

// outputs lists what the script has written of the files that it returns, and of those that they link to.
func (d *scriptDir) outputs() (files listing, err error) {
	add := func(r shellcmd.Return) error {
		skipsCaches := r.Glob != "" && r.Glob[0] != '.'
		return d.walk(r.Root(), func(e entry) (bool, error) {
			if e.Name == shellcmd.CheckpointDir || skipsCaches && workspace.IsCache(e.Name) {
				return false, nil
			}
			if _, selected := r.Match(e.Name); selected && d.isWritten(e) {
				files = append(files, e)
			}
			if len(files) > MaxEntries {
				return false, errTooLarge
			}
			return true, nil
		})
	}
	for _, r := range d.Returns {
		err = cmp.Or(err, add(r))
	}
	for _, e := range files { // only those so far
		target, inside := e.target()
		if inside && !slices.ContainsFunc(d.Returns, func(r shellcmd.Return) bool { _, selected := r.Match(target); return selected }) {
			err = cmp.Or(err, add(shellcmd.Return{Base: target}))
		}
	}
	return files, err
}

// target returns what a link leads to, and whether that is in the script's directory but not its checkpoint.
func (e entry) target() (name string, inside bool) {
	name = path.Join(path.Dir(e.Name), e.Link)
	if e.Link == "" || path.IsAbs(e.Link) {
		return name, false
	}
	inCheckpoint := strings.HasPrefix(name+"/", shellcmd.CheckpointDir+"/")
	return name, shellcmd.Inside(name) && !inCheckpoint
}

// isWritten reports whether an entry may be more than an input.
func (d *scriptDir) isWritten(e entry) bool {
	changed := disk.ChangeTime(e.info)
	if changed.Nanosecond() == 0 { // the file system may count whole seconds
		changed = changed.Add(time.Second)
	}
	return changed.After(d.Placed)
}

// open opens a listed file, and fails with errBusy if another file has taken its name.
func (d *scriptDir) open(e entry) (*os.File, error) {
	f, err := d.OpenFile(e.Name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a named pipe
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errBusy
	} else if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || !os.SameFile(info, e.info) {
		f.Close()
		return nil, errBusy
	}
	return f, nil
}
