package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/job/pause"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// parallelBlocks is the number of blocks that are written at once. Each waits for the disk.
	parallelBlocks = 8
	// checkBytes is how much of a file is copied before the writer asks whether the node still wants it.
	checkBytes = 8 << 20

	// In the target's store, stagedDir holds the changed files of the database until they replace the old ones, and
	// temporaryFile holds any other file until it is whole.
	stagedDir     = storage.DatabaseDir + ".next"
	temporaryFile = "file.next"
)

// copier is the state of a writer.
type copier struct {
	node          *client
	source        string // the node's directory
	database      string // the snapshot's
	target        *target
	total, copied atomic.Int64 // bytes
}

// run makes dir a backup of the node.
func (c *copier) run(dir string) error {
	o, blocks, err := c.node.readOrder()
	if err != nil {
		return err
	}
	if c.target, err = openTarget(o.Node, c.source, dir); err != nil {
		return err
	}
	defer c.target.close()

	keys, err := c.encryptKeys(o.Passphrase)
	if err != nil {
		return err
	}
	if err := c.copyBlocks(blocks); err != nil {
		return err
	}
	tables, err := c.stageDatabase()
	if err != nil {
		return err
	}
	others := &mirror{copier: c, found: datadir.Backup{Keys: keys}}
	if err := others.mirrorAll(); err != nil {
		return err
	}
	// The copy's open jobs and schedules may have run since, so they must not run again unasked.
	if err := pause.RequestIn(dir); err != nil {
		return err
	}

	if err := c.node.check(); err != nil { // otherwise a part of the snapshot may have been deleted before it was listed
		return err
	}
	if err := c.target.commit(tables, others.found); err != nil {
		return err
	}
	if keys != nil { // only now, because the earlier backup needs them
		if err := c.target.removeKeyFiles(); err != nil {
			return err
		}
	}
	if err := c.pruneBlocks(blocks); err != nil {
		return err
	}
	return others.omissions()
}

// encryptKeys returns the value of datadir.Backup.Keys, which is nil if the target can keep a file private.
func (c *copier) encryptKeys(passphrase string) ([]byte, error) {
	switch {
	case c.target.hasModes():
		return nil, nil
	case passphrase == "":
		return nil, fmt.Errorf("%w: the disk of %s has no permissions, so every user could read the node's keys; to encrypt them, "+
			"run meshnode secret set %s, and keep that passphrase elsewhere", api.ErrInput, c.target.dir, datadir.PassphraseSecret)
	}
	return datadir.EncryptKeys(c.source, passphrase)
}

// copyBlocks copies the blocks that the target lacks. If the store has lost some of those, it copies the others and fails.
func (c *copier) copyBlocks(blocks []protocol.CID) error {
	var lost atomic.Int64
	err := fanout.Do(context.Background(), parallelBlocks, blocks, func(ctx context.Context, block protocol.CID) error {
		err := c.copyBlock(block)
		if errors.Is(err, storage.ErrNotFound) {
			lost.Add(1)
		} else if err != nil {
			return err
		}
		return cmp.Or(c.node.reportBlock(), ctx.Err())
	})
	if err == nil && lost.Load() > 0 {
		return fmt.Errorf("%d of the node's blocks are damaged or missing; run meshnode check, and back up again", lost.Load())
	}
	return err
}

func (c *copier) copyBlock(block protocol.CID) error {
	path := c.blockPath(block)
	if info, err := os.Stat(path); err == nil { // a file gets its name only when it is whole
		c.total.Add(info.Size())
		return nil
	}
	data, err := c.node.get(block)
	if err != nil {
		return err
	}
	return c.write(path, data)
}

func (c *copier) blockPath(block protocol.CID) string {
	return c.target.path(core.StoreDir, storage.BlockPath(block))
}

// write stores a file durably.
func (c *copier) write(path string, data []byte) error {
	if err := makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	c.total.Add(int64(len(data)))
	c.copied.Add(int64(len(data)))
	return disk.ReplaceFile(path, data, true)
}

// makeDir is like os.MkdirAll, but durable.
func makeDir(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return disk.SyncDir(filepath.Dir(dir))
}

// pruneBlocks removes the files of other blocks than these, and those that an interrupted backup has left.
func (c *copier) pruneBlocks(blocks []protocol.CID) error {
	isKept := make(map[string]bool, len(blocks))
	for _, block := range blocks {
		isKept[filepath.Base(storage.BlockPath(block))] = true
	}
	top := c.target.path(core.StoreDir, storage.BlocksDir)
	return filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		switch {
		case path == top && errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case d.IsDir():
			return c.node.check()
		case isKept[d.Name()]:
			return nil
		}
		return os.Remove(path)
	})
}

// stageDatabase copies the files of the snapshot's database that differ from the target's to stagedDir, and returns the
// names of all. It compares contents, because a restored node gives the same names to other tables.
func (c *copier) stageDatabase() (names []string, err error) {
	staged := c.target.path(core.StoreDir, stagedDir)
	if err := errors.Join(os.RemoveAll(staged), makeDir(staged)); err != nil {
		return nil, err
	}
	if names, err = namesIn(c.database); err != nil {
		return nil, err
	}
	for _, name := range names {
		from := filepath.Join(c.database, name)
		info, err := os.Stat(from)
		if err != nil {
			return nil, err
		}
		if disk.SameContent(from, c.target.path(core.StoreDir, storage.DatabaseDir, name)) {
			c.total.Add(info.Size())
			err = c.node.check()
		} else {
			err = c.copyFile(from, filepath.Join(staged, name))
		}
		if err != nil {
			return nil, err
		}
	}
	return names, nil
}

// copyFile copies a file's content, and flushes it.
func (c *copier) copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	for err == nil {
		var n int64
		n, err = io.CopyN(out, in, checkBytes)
		c.total.Add(n)
		c.copied.Add(n)
		if err == nil {
			if gone := c.node.check(); gone != nil {
				return errors.Join(gone, out.Close())
			}
		}
	}
	if errors.Is(err, io.EOF) {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}
