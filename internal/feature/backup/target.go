package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/storage"
)

// lostAndFound is at the top of many empty disks.
const lostAndFound = "lost+found"

// target is the locked directory of a backup.
type target struct {
	dir     string
	earlier datadir.Backup // its description when it was opened
	lock    *os.File
}

// openTarget prepares dir for a backup of the node whose directory is source.
func openTarget(node peer.ID, source, dir string) (*target, error) {
	if isInside(dir, source) {
		return nil, fmt.Errorf("%w: %s is inside the node's own directory; choose another disk", api.ErrInput, dir)
	}
	// A missing parent often means that a disk is not mounted.
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%w: creating the backup: %w", api.ErrInput, err)
	}
	lock, err := datadir.LockBackup(dir)
	if err != nil {
		return nil, err
	}
	t := &target{dir: dir, lock: lock}
	if err := t.claim(node); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// isInside reports whether a path, which need not exist, is dir or is below it.
func isInside(path, dir string) bool {
	outer, err := os.Stat(dir)
	if err != nil {
		return false
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	info, err := os.Stat(path)
	if err == nil && os.SameFile(info, outer) {
		return true
	}
	parent := filepath.Dir(path)
	return parent != path && isInside(parent, dir)
}

// claim checks that the directory is a backup of the node, or makes an empty one into that.
func (t *target) claim(node peer.ID) (err error) {
	t.earlier, err = datadir.ReadBackup(t.dir)
	if err == nil && t.earlier.Node != node {
		return fmt.Errorf("%w: %s is a backup of another node, %s; give each node its own directory", api.ErrInput, t.dir, t.earlier.Node)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	names, err := namesIn(t.dir)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(names, func(name string) bool { return name != lostAndFound }) {
		return fmt.Errorf("%w: %s must be empty, or a backup from which no node has started; choose a new directory", api.ErrInput, t.dir)
	}
	t.earlier = datadir.Backup{Node: node}
	return t.earlier.Write(t.dir)
}

// hasModes reports whether the disk can keep a file private. Some file systems accept a mode and ignore it.
func (t *target) hasModes() bool {
	const private = 0o600
	_ = os.Chmod(t.path(datadir.BackupFile), private) // only the outcome counts
	info, err := os.Stat(t.path(datadir.BackupFile))
	return err == nil && info.Mode().Perm() == private
}

// removeKeyFiles removes the keys that an earlier backup has left in clear text.
func (t *target) removeKeyFiles() (err error) {
	for _, name := range datadir.KeyFiles() {
		err = errors.Join(err, os.RemoveAll(t.path(name)))
	}
	return err
}

// commit replaces the database and the description, which completes the backup. The new database has the files with the
// given sorted names. Each is in stagedDir, or is in its place already.
func (t *target) commit(names []string, description datadir.Backup) error {
	description.Node = t.earlier.Node
	if err := description.Write(t.dir); err != nil {
		return err
	}
	if err := t.replaceDatabase(names); err != nil {
		return err
	}
	description.Complete = true
	return description.Write(t.dir)
}

func (t *target) replaceDatabase(names []string) error {
	database, staged := t.path(core.StoreDir, storage.DatabaseDir), t.path(core.StoreDir, stagedDir)
	if err := makeDir(database); err != nil {
		return err
	}
	old, err := namesIn(database)
	if err != nil {
		return err
	}
	for _, name := range old {
		if _, isWanted := slices.BinarySearch(names, name); isWanted {
			continue
		}
		if err := os.RemoveAll(filepath.Join(database, name)); err != nil {
			return err
		}
	}

	changed, err := namesIn(staged)
	if err != nil {
		return err
	}
	for _, name := range changed {
		if _, isWanted := slices.BinarySearch(names, name); !isWanted { // such as the ._NAME that macOS keeps on exFAT
			continue
		}
		if err := os.Rename(filepath.Join(staged, name), filepath.Join(database, name)); err != nil {
			return err
		}
	}
	return errors.Join(disk.SyncDir(database), os.RemoveAll(staged))
}

func (t *target) path(elements ...string) string {
	return filepath.Join(t.dir, filepath.Join(elements...))
}

func (t *target) close() { _ = t.lock.Close() }
