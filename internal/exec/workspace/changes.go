package workspace

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/sys/disk"
)

// maxChanged bounds the changed entries that a search examines.
const maxChanged = 10_000

// Untouched reports whether a file, a link or a directory is an input with the content and mode that the
// task found. It ignores the entries of a directory.
func (d *Dir) Untouched(name string, now fs.FileInfo) bool {
	switch e := d.entries[name]; {
	case e == nil || e.role == restored:
		return false
	case e.Folder:
		return now.Mode() == e.state.mode
	case !disk.SameVersion(now, e.info):
		return false
	}
	return d.entries[name].hasOriginal(d.local(name), now)
}

// hasOriginal reports whether a file whose size and times are unchanged still has its content. An edit may
// have restored the modification time, but a new link or a chmod to the same mode sets the change time too.
func (e *entry) hasOriginal(local string, now fs.FileInfo) bool {
	switch {
	case !e.IsRegular() || disk.ChangeTime(now).Equal(disk.ChangeTime(e.info)):
		return true
	case e.original == "":
		return now.Sys().(*syscall.Stat_t).Nlink > 1
	}
	return disk.SameContent(local, e.original)
}

// ChangedBefore reports whether a file has certainly not changed since the given time.
func ChangedBefore(info fs.FileInfo, t time.Time) bool {
	return disk.ChangeTime(info).Before(t.Add(-clockTick))
}

// IsCache reports whether an entry of a task's directory or home is likely a tool's own state. The two
// are often the same, and tools keep hidden files there.
func IsCache(name string) bool {
	isTopLevel := name != "." && !strings.Contains(name, "/")
	return isTopLevel && strings.HasPrefix(name, ".") || path.Base(name) == "__pycache__"
}

// isTaggedCache reports whether a path is a hidden directory that declares itself a cache, as those of pytest,
// ruff and mypy do. Visible ones do not count, because Cargo tags the directory of its programs too.
func isTaggedCache(local string, entry fs.DirEntry) bool {
	if !entry.IsDir() || !strings.HasPrefix(entry.Name(), ".") {
		return false
	}
	_, err := os.Lstat(filepath.Join(local, "CACHEDIR.TAG"))
	return err == nil
}

// Changed returns the first entries that the task created or changed, except for those that are in
// returned. A new directory counts only if it is empty, because otherwise its entries say more. Complete
// reports that there are no others.
func (d *Dir) Changed(returned map[string]bool, limit int) (names []string, complete bool) {
	examined, complete := 0, true
	_ = filepath.WalkDir(d.path, func(local string, entry fs.DirEntry, err error) error {
		name := filepath.ToSlash(strings.TrimPrefix(local[len(d.path):], string(filepath.Separator)))
		isNew := d.entries[name] == nil || d.entries[name].role == restored
		switch {
		case examined > maxChanged || len(names) == limit:
			complete = false
			return fs.SkipAll
		case err != nil || name == "" || returned[name]:
			return nil
		case isNew && (IsCache(name) || isTaggedCache(local, entry)):
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if info, err := entry.Info(); err == nil && !d.Untouched(name, info) {
			examined++
			e := d.entries[name]
			wasInputDir := e != nil && e.role != restored && e.Folder
			if !entry.IsDir() || wasInputDir || isEmpty(local) {
				names = append(names, name)
			}
		}
		return nil
	})
	return names, complete
}

func isEmpty(dir string) bool {
	_, names, err := inspect(dir, true)
	return err == nil && len(names) == 0
}

// Created is like Dir.Changed for a directory that was empty.
func Created(dir string, limit int) (names []string, complete bool) {
	return (&Dir{path: dir}).Changed(nil, limit)
}

// Inputs returns the sorted names of the inputs, without the directories that only lead to them.
func (d *Dir) Inputs() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.entries)), func(name string) bool {
		return !d.entries[name].isInput()
	})
}

// isInput reports whether an entry, which may be nil, is one of Inputs.
func (e *entry) isInput() bool {
	if e == nil || e.role == restored {
		return false
	}
	return !e.Folder || e.Attrs != nil
}

// Input returns the version of an input that the task got. It is nil for any other name, and if it is unknown.
func (d *Dir) Input(name string) *shellcmd.Version {
	if e := d.entries[name]; e != nil && e.role != restored {
		f := e.File
		if f.IsRegular() && e.info != nil {
			f.Size = e.info.Size() // a shipped file is listed without it
		}
		return f.Version()
	}
	return nil
}

// Origin returns File.New and File.Was for an entry. It looks no further up than to one of the given roots.
func (d *Dir) Origin(name string, isRoot func(string) bool) (added int, was *shellcmd.Version) {
	if e := d.entries[name]; e != nil && e.role != restored {
		return 0, d.Input(name)
	}
	for ; name != "." && !isRoot(name) && !d.entries[name].isInput(); name = path.Dir(name) {
		added++
	}
	if e := d.entries[name]; e.isInput() && !e.Folder && d.isDir(name) {
		return added, d.Input(name)
	}
	return added, nil
}

func (d *Dir) isDir(name string) bool {
	info, err := os.Lstat(d.local(name))
	return err == nil && info.IsDir()
}

// Removed returns the sorted inputs that the task removed or renamed.
func (d *Dir) Removed() (names []string) {
	for _, name := range d.Inputs() {
		_, err := os.Lstat(d.local(name))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) { // one that is out of reach may still exist
			names = append(names, name)
		}
	}
	return names
}
