// Package backup copies a running node to a directory, from which it can start again.
//
// The copy is like the node's directory after a crash at the beginning of the backup, without caches and working files.
// A later backup to the same place adds what is new, then replaces the database, and at last removes what is gone. If it
// is interrupted, the earlier backup therefore stays valid, except for the moment of that replacement. A marker says
// whether the directory is complete, and no node starts from one that is not.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/job/pause"
	"github.com/meshnode/meshnode/storage"
)

// Source is a running node.
type Source struct {
	Node  peer.ID
	Dir   string
	Store *storage.Store
}

// smallEntries returns what a node needs besides its store. The first two are the command line's.
func smallEntries() []string {
	return []string{"config.yaml", "name", core.MeshDir, core.SecretsFile, core.RegistersDir, core.UsageDir}
}

// To backs the node up to a directory, which must be new, empty, or an earlier backup of the same node. Progress
// receives the blocks that are done, and their total.
func (s Source) To(ctx context.Context, dir string, progress api.Progress) (api.BackedUp, error) {
	t, err := openTarget(s, dir)
	if err != nil {
		return api.BackedUp{}, err
	}
	defer t.close()

	c := &copier{source: s, target: t, progress: progress}
	if err := s.Store.Snapshot(ctx, func(snapshot storage.Snapshot) error { return c.copyAll(ctx, snapshot) }); err != nil {
		return api.BackedUp{}, fmt.Errorf("backing up to %s: %w", dir, err)
	}
	return api.BackedUp{Dir: dir, Bytes: c.total.Load(), CopiedBytes: c.copied.Load()}, nil
}

func (c *copier) copyAll(ctx context.Context, snapshot storage.Snapshot) error {
	if err := c.copyBlocks(ctx, snapshot.Blocks); err != nil {
		return err
	}
	database := c.target.path(core.StoreDir, storage.DatabaseDir)
	staged := database + ".next"
	if err := c.stageDatabase(ctx, snapshot.Database, database, staged); err != nil {
		return err
	}
	for _, name := range smallEntries() {
		if err := c.mirror(filepath.Join(c.source.Dir, name), c.target.path(name)); err != nil {
			return err
		}
	}
	// The copy's open jobs and schedules may have run since, so they must not run again unasked.
	if err := pause.RequestIn(c.target.dir); err != nil {
		return err
	}

	if err := c.target.replace(database, staged); err != nil {
		return err
	}
	return c.pruneBlocks(ctx, snapshot.Blocks)
}

// Restore makes a backup into a node's own directory, which no later backup overwrites. It does nothing to any other
// directory, and fails with api.ErrInput if the backup is incomplete or is being written.
func Restore(dir string) error {
	path := filepath.Join(dir, markerFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer lock.Close()

	m, err := readMarker(dir)
	if err != nil {
		return err
	}
	if !m.Complete {
		return fmt.Errorf("%w: %s is a backup that was interrupted; finish it with meshnode backup, or restore another", api.ErrInput, dir)
	}
	return errors.Join(os.Remove(path), disk.SyncDir(dir))
}
