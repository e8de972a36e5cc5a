package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
)

// markerFile exists in a backup until a node starts from it.
const markerFile = "backup.json"

// marker is the content of markerFile.
type marker struct {
	Node     peer.ID `json:"node"`
	Complete bool    `json:"complete"`
}

func readMarker(dir string) (m marker, err error) {
	text, err := os.ReadFile(filepath.Join(dir, markerFile))
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		return marker{}, fmt.Errorf("reading the backup in %s: %w", dir, err)
	}
	return m, nil
}

// target is the locked directory of a backup.
type target struct {
	dir  string
	node peer.ID
	lock *os.File
}

func openTarget(s Source, dir string) (*target, error) {
	if isInside(dir, s.Dir) {
		return nil, fmt.Errorf("%w: %s is inside the node's own directory; choose another disk", api.ErrInput, dir)
	}
	// A missing parent often means that a disk is not mounted.
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%w: creating the backup: %w", api.ErrInput, err)
	}
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	t := &target{dir: dir, node: s.Node, lock: lock}
	if err := t.claim(); err != nil {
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

func lockDir(dir string) (*os.File, error) {
	lock, err := disk.Lock(dir, os.O_RDONLY, syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("%w: a backup to %s is in progress", api.ErrInput, dir)
	}
	return lock, err
}

// claim checks that the directory is a backup of the node, or makes an empty one into that.
func (t *target) claim() error {
	m, err := readMarker(t.dir)
	if err == nil && m.Node != t.node {
		return fmt.Errorf("%w: %s is a backup of another node, %s; give each node its own directory", api.ErrInput, t.dir, m.Node)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	entries, err := os.ReadDir(t.dir)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" }) {
		return fmt.Errorf("%w: %s must be empty, or a backup from which no node has started; choose a new directory", api.ErrInput, t.dir)
	}
	return t.mark(false)
}

func (t *target) mark(isComplete bool) error {
	text, err := json.Marshal(marker{Node: t.node, Complete: isComplete})
	if err != nil {
		return err
	}
	return disk.ReplaceFile(t.path(markerFile), text, true)
}

// replace puts the staged database in the place of the old one, which completes the backup.
func (t *target) replace(database, staged string) error {
	if err := t.mark(false); err != nil {
		return err
	}
	if err := os.RemoveAll(database); err != nil {
		return err
	}
	if err := os.Rename(staged, database); err != nil {
		return err
	}
	if err := disk.SyncDir(filepath.Dir(database)); err != nil {
		return err
	}
	return t.mark(true)
}

func (t *target) path(elements ...string) string {
	return filepath.Join(t.dir, filepath.Join(elements...))
}

func (t *target) close() { _ = t.lock.Close() }
