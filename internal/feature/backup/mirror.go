package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
)

const (
	// maxNamed bounds the files that an error names.
	maxNamed = 4
	// pauseFile is not copied, because a backup gets its own.
	pauseFile = "paused.json"
)

// isState reports whether a node needs an entry of its directory, besides its store. Such an entry may be a link to
// another disk, and is copied by its content.
func isState(name string) bool {
	state := []string{
		"config.yaml", "name", "ipfs.key", core.MeshDir, core.SecretsFile, core.RegistersDir, core.UsageDir,
		core.WithheldFile, core.UnsyncedFile,
	}
	return slices.Contains(state, name)
}

// isLeftOut reports whether an entry of a node's directory is a cache or describes one run. An entry that is neither
// that, nor state, nor the store, is the user's. docs/reference/configuration.md describes them all.
func isLeftOut(name string) bool {
	leftOut := []string{
		core.ScratchDir, core.TasksDir, "guests", "leftovers", "crash", "pkgs", "pool", "envs", "forward", "sandbox",
		"meshnode.sock", "process.json", "restarting", "previous-program", pauseFile, "last-error.json", datadir.BackupFile, lostAndFound,
	}
	return slices.Contains(leftOut, name) || strings.HasPrefix(name, "meshnode.log")
}

func isMirrored(name string) bool { return name != core.StoreDir && !isLeftOut(name) }

// mirror copies all of a node's directory but the store. Its names are relative to that directory.
type mirror struct {
	*copier
	device      uint64         // of the node's directory
	ignoresCase bool           // the target's disk does
	found       datadir.Backup // what it has copied
	failures    []string       // the user's files that it could not copy
}

// mirrorAll makes the target's entries like those of the node's directory. It leaves those that no backup has made.
func (m *mirror) mirrorAll() error {
	top, err := os.Stat(m.source)
	if err != nil {
		return err
	}
	m.device = deviceOf(top)
	_, err = os.Stat(m.target.path(strings.ToUpper(core.StoreDir), stagedDir))
	m.ignoresCase = err == nil

	names, err := namesIn(m.source)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !isMirrored(name) })
	m.found.Entries = append(slices.Clone(names), core.StoreDir, pauseFile)
	m.found.Links = map[string]string{}

	return m.mirrorDir(".", names, func(name string) bool {
		wasCopied := isState(name) || slices.Contains(m.target.earlier.Entries, name)
		return wasCopied && isMirrored(name)
	})
}

// mirrorDir copies the named entries of a directory. It first removes the target's other ones, if mayRemove allows that.
func (m *mirror) mirrorDir(dir string, names []string, mayRemove func(name string) bool) error {
	old, err := namesIn(m.target.path(dir))
	if err != nil {
		return err
	}
	for _, name := range old {
		if _, isWanted := slices.BinarySearch(names, name); !isWanted && mayRemove(name) {
			if err := os.RemoveAll(m.target.path(dir, name)); err != nil {
				return err
			}
		}
	}

	isTaken := map[string]bool{} // by lowercase names
	for _, name := range names {
		if err := m.node.check(); err != nil {
			return err
		}
		path, lower := filepath.Join(dir, name), strings.ToLower(name)
		hidesNodes := dir == "." && lower != name && isReserved(lower)
		if m.ignoresCase && (isTaken[lower] || hidesNodes) {
			err = errors.New("the disk ignores case, and another file has that name")
		} else {
			err = m.mirrorEntry(path)
		}
		isTaken[lower] = true
		if err != nil && isNodes(path) {
			return err
		}
		if err != nil {
			m.failures = append(m.failures, fmt.Sprintf("%q (%v)", path, err))
		}
	}
	return nil
}

// isNodes reports whether a path is the node's own, and not the user's.
func isNodes(path string) bool {
	top, _, _ := strings.Cut(path, "/")
	return isState(top)
}

// isReserved reports whether the top of a backup may have an entry of the node with a name.
func isReserved(name string) bool { return isState(name) || !isMirrored(name) }

// mirrorEntry copies a file or a directory, or records a link. The node replaces each of its own files atomically.
func (m *mirror) mirrorEntry(path string) error {
	from, to := filepath.Join(m.source, path), m.target.path(path)
	stat := os.Lstat
	if isNodes(path) {
		stat = os.Stat
	}
	info, err := stat(from)
	switch {
	case err != nil:
	case !utf8.ValidString(path): // the backup's description is JSON
		return errors.New("its name is not UTF-8")
	case info.Mode().IsRegular():
		err = m.mirrorFile(path, info)
	case info.IsDir() && (isNodes(path) || deviceOf(info) == m.device):
		err = m.mirrorSubdir(path)
	case info.Mode()&fs.ModeSymlink != 0:
		err = m.recordLink(path)
	default: // a socket, a pipe, a device or a mount point
		return os.RemoveAll(to)
	}

	if _, gone := stat(from); errors.Is(err, fs.ErrNotExist) && errors.Is(gone, fs.ErrNotExist) {
		return os.RemoveAll(to)
	}
	return err
}

func (m *mirror) mirrorFile(path string, info fs.FileInfo) error {
	if m.found.Keys != nil && slices.Contains(datadir.KeyFiles(), path) {
		return nil
	}
	from, to := filepath.Join(m.source, path), m.target.path(path)
	if info.Mode()&0o100 != 0 && !isNodes(path) {
		m.found.Executables = append(m.found.Executables, path)
	}
	if disk.SameContent(from, to) {
		m.total.Add(info.Size())
		return nil
	}

	temporary := m.target.path(core.StoreDir, temporaryFile)
	defer os.Remove(temporary)
	if err := m.copyFile(from, temporary); err != nil {
		return err
	}
	if old, err := os.Lstat(to); err == nil && old.IsDir() {
		if err := os.RemoveAll(to); err != nil {
			return err
		}
	}
	if err := os.Rename(temporary, to); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(to))
}

func (m *mirror) mirrorSubdir(path string) error {
	names, err := namesIn(filepath.Join(m.source, path))
	if err != nil {
		return err
	}
	to := m.target.path(path)
	if old, err := os.Lstat(to); err == nil && !old.IsDir() {
		if err := os.Remove(to); err != nil {
			return err
		}
	}
	if err := makeDir(to); err != nil {
		return err
	}
	return m.mirrorDir(path, names, func(string) bool { return true })
}

func (m *mirror) recordLink(path string) error {
	target, err := os.Readlink(filepath.Join(m.source, path))
	if err != nil {
		return err
	}
	if !utf8.ValidString(target) {
		return errors.New("its target is not UTF-8")
	}
	m.found.Links[path] = target
	return os.RemoveAll(m.target.path(path))
}

// omissions returns an error that names the user's files that are not in the backup, or nil.
func (m *mirror) omissions() error {
	if len(m.failures) == 0 {
		return nil
	}
	return fmt.Errorf("the node can be restored, but these other files of its directory were not copied: %s; move them elsewhere, or fix that",
		quantity.JoinUpTo(m.failures, ", ", maxNamed))
}

// namesIn returns the sorted names in a directory.
func namesIn(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func deviceOf(info fs.FileInfo) uint64 {
	return uint64(info.Sys().(*syscall.Stat_t).Dev) // its type depends on the system
}
