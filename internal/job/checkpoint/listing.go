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

	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/internal/sys/filetree"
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
	stamp   filetree.Stamp // zero if it was restored
	version *version       // of a regular file of the checkpoint; nil for an output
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
	if e.version != nil && o.version != nil {
		return e.version == o.version
	}
	return e.stamp == o.stamp
}

// listing lists entries, with directories before their own.
type listing []entry

// sameState reports whether two listings have the same checkpoint. Only the second must be from the disk.
func (l listing) sameState(o listing) bool {
	inside := func(l listing) listing {
		return slices.DeleteFunc(slices.Clone(l), func(e entry) bool { return !strings.HasPrefix(e.Name, shellcmd.CheckpointDir+"/") })
	}
	if len(l) > 0 && l[0].stamp == (filetree.Stamp{}) { // a restored listing lacks the targets of links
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
	versions versions
}

// openScriptDir opens a directory. It takes over the versions of the restored files, which may be nil.
func openScriptDir(start command.ScriptStart, restored versions) (*scriptDir, error) {
	physical, err := filepath.EvalSymlinks(start.Dir)
	if err != nil {
		return nil, err
	}
	if restored == nil {
		restored = versions{}
	}
	root, err := os.OpenRoot(start.Dir)
	return &scriptDir{root, start, physical, groupInputs(start.Inputs), restored}, err
}

// scan appends an entry and its descendants to files, as far as filter keeps them. It leaves out special files.
func (d *scriptDir) scan(files listing, name string, filter func(filetree.Entry) filetree.Verdict) (listing, error) {
	found, err := filetree.Scan(d.Root, name, MaxEntries-len(files), func(e filetree.Entry) filetree.Verdict {
		if isSpecial := e.Mode.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0; isSpecial {
			return filetree.Skip
		}
		return filter(e)
	})
	if errors.Is(err, filetree.ErrTooMany) {
		return files, errTooLarge
	}
	for _, e := range found {
		files = append(files, entry{File: d.describe(e), stamp: e.Stamp})
	}
	return files, err
}

// describe returns an entry as it is saved. A link's target in the script's directory becomes relative, because
// the next run has another directory.
func (d *scriptDir) describe(e filetree.Entry) shellcmd.File {
	if e.Target == "" {
		f := shellcmd.File{Name: e.Name, Size: e.Size, Folder: e.Mode.IsDir(), Attrs: shellcmd.NewAttrs(e.Mode, e.ModTime)}
		f.Exec = e.Mode.IsRegular() && e.Mode&0o111 != 0
		return f
	}
	for _, root := range []string{d.Dir, d.physical} {
		if inside, ok := strings.CutPrefix(e.Target, root+"/"); ok {
			relative, _ := filepath.Rel(path.Dir(e.Name), path.Join(".", inside)) // both are relative
			return shellcmd.File{Name: e.Name, Link: relative}
		}
	}
	return shellcmd.File{Name: e.Name, Link: e.Target}
}

// isTemporary reports whether an entry is one that the script is about to rename to its checkpoint.
func isTemporary(name string) bool {
	return path.Dir(name) == shellcmd.CheckpointDir && strings.Contains(path.Base(name), "tmp")
}

// state lists the checkpoint, and the files elsewhere in the directory to which it links. Temporary
// reports that the script has begun to write the next one.
func (d *scriptDir) state() (files listing, temporary bool, err error) {
	filter := func(e filetree.Entry) filetree.Verdict {
		switch {
		case isTemporary(e.Name):
			temporary = true
			return filetree.Skip
		case e.Name == shellcmd.CheckpointDir:
			return filetree.Descend
		}
		return filetree.Keep
	}
	files, err = d.scan(nil, shellcmd.CheckpointDir, filter)
	for _, e := range files { // only those so far
		if target, inside := e.target(); inside && err == nil {
			files, err = d.scan(files, target, filter)
		}
	}
	if err == nil {
		d.identify(files)
	}
	return files, temporary, err
}

// outputs lists what the script has written of the files that it returns, and of those that they link to.
func (d *scriptDir) outputs() (files listing, err error) {
	add := func(r shellcmd.Return) (err error) {
		skipsCaches := r.Glob != "" && r.Glob[0] != '.'
		files, err = d.scan(files, r.Root(), func(e filetree.Entry) filetree.Verdict {
			if e.Name == shellcmd.CheckpointDir || skipsCaches && workspace.IsCache(e.Name) {
				return filetree.Skip
			}
			if _, selected := r.Match(e.Name); selected && d.isWritten(e.Stamp) {
				return filetree.Keep
			}
			return filetree.Descend
		})
		return err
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

// isWritten reports whether an entry may be more than an input. A tick of the clock has followed Placed.
func (d *scriptDir) isWritten(s filetree.Stamp) bool {
	return !s.SettledAt(d.Placed.Add(filetree.Tick))
}

// open opens a listed file, and fails with errBusy if another file has taken its name.
func (d *scriptDir) open(e entry) (*os.File, error) {
	f, err := d.OpenFile(e.Name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a named pipe
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errBusy
	} else if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || !filetree.StampOf(info).SameFile(e.stamp) {
		f.Close()
		return nil, errBusy
	}
	return f, nil
}
