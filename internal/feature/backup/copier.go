package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// parallelBlocks is the number of blocks that are written at once. Each waits for the disk.
const parallelBlocks = 8

// copier is the state of one backup.
type copier struct {
	source        Source
	target        *target
	total, copied atomic.Int64 // bytes

	mu       sync.Mutex // serializes the calls of progress
	progress api.Progress
	done     int64 // blocks
}

// copyBlocks copies the blocks that the target lacks. If the store has lost some of those, it copies the others and fails.
func (c *copier) copyBlocks(ctx context.Context, blocks []protocol.CID) error {
	var lost atomic.Int64
	err := fanout.Do(ctx, parallelBlocks, blocks, func(ctx context.Context, block protocol.CID) error {
		defer c.advance(len(blocks))
		err := c.copyBlock(ctx, block)
		if errors.Is(err, storage.ErrNotFound) {
			lost.Add(1)
			return nil
		}
		return err
	})
	if err == nil && lost.Load() > 0 {
		return fmt.Errorf("%d of the node's blocks are damaged or missing; run meshnode check, and back up again", lost.Load())
	}
	return err
}

func (c *copier) advance(total int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.done++
	if c.progress != nil {
		c.progress(c.done, int64(total))
	}
}

func (c *copier) copyBlock(ctx context.Context, block protocol.CID) error {
	path := c.blockPath(block)
	if info, err := os.Stat(path); err == nil { // a file gets its name only when it is whole
		c.total.Add(info.Size())
		return ctx.Err()
	}
	data, err := c.source.Store.Get(ctx, block)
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
func (c *copier) pruneBlocks(ctx context.Context, blocks []protocol.CID) error {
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
		case d.IsDir() || isKept[d.Name()]:
			return ctx.Err()
		}
		return os.Remove(path)
	})
}

// stageDatabase makes staged a copy of a snapshot's database. It shares the files that the earlier copy has already.
func (c *copier) stageDatabase(ctx context.Context, snapshot, earlier, staged string) error {
	if err := errors.Join(os.RemoveAll(staged), makeDir(staged)); err != nil {
		return err
	}
	entries, err := os.ReadDir(snapshot)
	if err != nil {
		return err
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return err
		}
		from, old, to := filepath.Join(snapshot, e.Name()), filepath.Join(earlier, e.Name()), filepath.Join(staged, e.Name())
		c.total.Add(info.Size())
		if isCopyOf(old, info) && os.Link(old, to) == nil {
			continue
		}
		c.copied.Add(info.Size())
		if err := errors.Join(ctx.Err(), copyFile(from, to, info)); err != nil {
			return err
		}
	}
	return disk.SyncDir(staged)
}

func isCopyOf(path string, original fs.FileInfo) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() == original.Size() && info.ModTime().Equal(original.ModTime())
}

// copyFile creates a durable copy with the time of the original.
func copyFile(from, to string, original fs.FileInfo) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err := errors.Join(err, out.Sync(), out.Close()); err != nil {
		return err
	}
	return os.Chtimes(to, original.ModTime(), original.ModTime())
}

// mirror makes to like from, which is a small file or a directory of them. The node replaces each atomically.
func (c *copier) mirror(from, to string) error {
	info, err := os.Stat(from)
	var data []byte
	switch {
	case err == nil && info.IsDir():
		return c.mirrorDir(from, to)
	case err == nil:
		data, err = os.ReadFile(from)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return os.RemoveAll(to)
	}
	if err != nil {
		return err
	}

	if old, err := os.ReadFile(to); err == nil && string(old) == string(data) {
		c.total.Add(int64(len(data)))
		return nil
	}
	return c.write(to, data)
}

func (c *copier) mirrorDir(from, to string) error {
	names := map[string]bool{}
	for _, dir := range []string{from, to} {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, e := range entries {
			names[e.Name()] = true
		}
	}
	for name := range names {
		if err := c.mirror(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}
