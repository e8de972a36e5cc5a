package envcache

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
)

// Suffixes of the names in a pool, which start with a file's CID.
const (
	programSuffix = ".x"
	storedSuffix  = ".stored" // the store has a link to the file too, and counts it as a copy
)

// pool is a directory with a hard link to each file that trees may share. It needs no lock and no sync, because
// it is only a hint: a file is verified after each new link to it, and a missing one is fetched.
//
// Invariant: a file that an unconfined task can reach is neither in the read-only pool nor in the store.
type pool struct {
	dir      string
	readOnly bool // it serves sandboxes, in which no task can write to a tree
}

func (c Cache) pool(readOnly bool) pool {
	if readOnly {
		return pool{dir: filepath.Join(c.nodeDir, "pool", "sandboxed"), readOnly: true}
	}
	return pool{dir: filepath.Join(c.nodeDir, "pool", "unconfined")}
}

func (p pool) path(e fileset.Entry, stored bool) string {
	name := e.Content.String()
	if e.Exec {
		name += programSuffix
	}
	if stored {
		name += storedSuffix
	}
	return filepath.Join(p.dir, name)
}

func (p pool) isEmpty() bool {
	dir, err := os.Open(p.dir)
	if err != nil {
		return true
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(1)
	return len(names) == 0
}

// add reports whether the pool now has the file at path. It does not if it has another with that content, or
// if the file system has no hard links.
func (p pool) add(e fileset.Entry, path string, stored bool) bool {
	if e.Size == 0 {
		return false
	}
	err := os.Link(path, p.path(e, stored))
	return err == nil || stored && errors.Is(err, fs.ErrExist)
}

// link creates a file at path if the pool has it intact, and returns the stamp that it had before it was verified.
func (p pool) link(ctx context.Context, e fileset.Entry, path string) (_ filetree.Stamp, found bool) {
	for _, stored := range []bool{true, false} {
		if e.Size == 0 || os.Link(p.path(e, stored), path) != nil {
			continue
		}
		if stamp, intact := verify(ctx, e, path); intact {
			return stamp, true
		}
		_ = os.Remove(path) // otherwise its creation fails
		if ctx.Err() == nil {
			_ = os.Remove(p.path(e, stored))
		}
	}
	return filetree.Stamp{}, false
}

func verify(ctx context.Context, e fileset.Entry, path string) (_ filetree.Stamp, intact bool) {
	info, err := os.Lstat(path)
	if err != nil {
		return filetree.Stamp{}, false
	}
	hasSharedAttrs := info.Mode() == disk.SharedMode(e.Exec) && info.ModTime().Equal(disk.SharedTime)
	if info.Size() != e.Size || !hasSharedAttrs {
		return filetree.Stamp{}, false
	}
	content, err := identify(ctx, path)
	return filetree.StampOf(info), err == nil && content == e.Content
}

// poolUsage divides the bytes of the pools' files.
type poolUsage struct {
	own         int64 // in trees only
	stored      int64 // in trees and in the store
	freed       int64 // in no tree, and therefore removed
	uncollected int64 // the part of freed that the store still has
}

// sweepPools removes the files that no tree has, and measures the others.
func (c Cache) sweepPools() (u poolUsage) {
	for _, p := range []pool{c.pool(true), c.pool(false)} {
		names, _ := readNames(p.dir) // garbage only costs space
		for _, name := range names {
			path := filepath.Join(p.dir, name)
			info, err := os.Lstat(path)
			if err != nil {
				continue
			}
			stored := strings.HasSuffix(name, storedSuffix)
			switch links := disk.Links(info); {
			case stored && links > 2:
				u.stored += info.Size()
			case !stored && links > 1:
				u.own += info.Size()
			case os.Remove(path) == nil:
				u.freed += info.Size()
				if links > 1 {
					u.uncollected += info.Size()
				}
			}
		}
	}
	return u
}
