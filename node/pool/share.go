package pool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// lockRetryInterval is the interval between attempts to take a contended lock.
const lockRetryInterval = 5 * time.Millisecond

// Block is read-only shared memory. It is transferred once per machine, and mapped into every
// program there that opens it.
type Block struct {
	name    string
	data    []byte
	release func() // set only in the program that called Share
	file    *os.File

	once sync.Once
}

// Share copies data into a block. Programs on any node can Open the block by its Name until it is
// closed or its node stops. Programs that have it open by then can keep using it.
func Share(ctx context.Context, n *node.Node, data []byte) (*Block, error) {
	c, release, err := n.Lend(ctx, bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("sharing %d bytes: %w", len(data), err)
	}
	b, err := Open(ctx, n, c.String())
	if err != nil {
		release()
		return nil, err
	}
	b.release = release
	return b, nil
}

// Open maps the named block. It returns node.ErrNotFound if the block is no longer shared, and
// node.ErrInput if the name is invalid.
func Open(ctx context.Context, n *node.Node, name string) (*Block, error) {
	c, err := protocol.ParseCID(name)
	if err != nil {
		return nil, fmt.Errorf("%w: invalid block name: %w", node.ErrInput, err)
	}
	dir, err := sharedDir()
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, c.String())
	turn, err := lock(ctx, lockPath(path), unix.LOCK_EX)
	if err != nil {
		return nil, err
	}
	defer turn.Close()
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		sweep(path)
		if err := fetch(ctx, n, c, path); err != nil {
			return nil, fmt.Errorf("opening a shared block: %w", err)
		}
	}
	f, err := lock(ctx, path, unix.LOCK_SH) // marks the block as in use
	if err != nil {
		return nil, err
	}
	b := &Block{name: name, file: f}
	if err := b.mapped(); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("mapping a shared block: %w", err)
	}
	return b, nil
}

// Name returns the name with which other programs open the block. It can be an item of a Pool.
func (b *Block) Name() string { return b.name }

// Bytes returns the memory. It must not be modified, or used after Close.
func (b *Block) Bytes() []byte { return b.data }

// Close unmaps the memory. A machine's copy is removed when its last user closes it.
func (b *Block) Close() {
	b.once.Do(func() {
		if b.release != nil {
			b.release()
		}
		if len(b.data) > 0 {
			_ = unix.Munmap(b.data) // cannot fail for a slice from Mmap
		}
		b.data = nil
		if turn, err := lock(context.Background(), lockPath(b.file.Name()), unix.LOCK_EX); err == nil {
			removeUnused(b.file)
			_ = turn.Close()
		}
		_ = b.file.Close()
	})
}

func (b *Block) mapped() error {
	info, err := b.file.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	b.data, err = unix.Mmap(int(b.file.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	return err
}

// sharedDir returns the directory that holds this user's blocks on this machine.
func sharedDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	dir := filepath.Join(cache, "meshnode", "shared")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("creating the directory for shared blocks: %w", err)
	}
	return dir, nil
}

// fetch downloads a block and renames it into place.
func fetch(ctx context.Context, n *node.Node, c protocol.CID, path string) error {
	coming := path + ".new"
	if err := os.RemoveAll(coming); err != nil { // left by a program that crashed
		return err
	}
	if err := n.Get(ctx, c, coming, nil); err != nil {
		_ = os.RemoveAll(coming)
		return err
	}
	return os.Rename(coming, path)
}

// lockPath returns the lock file that serializes opening and removing a block. All blocks share a few
// lock files, which are never removed.
func lockPath(path string) string {
	return filepath.Join(filepath.Dir(path), "turn-"+path[len(path)-1:])
}

// sweep removes the blocks that crashed programs left behind. The caller holds the lock of its own
// block. Blocks whose lock is taken are skipped.
func sweep(own string) {
	left, _ := filepath.Glob(filepath.Join(filepath.Dir(own), "b*"))
	now, cancel := context.WithCancel(context.Background())
	cancel()
	for _, path := range left {
		if lockPath(path) == lockPath(own) {
			continue
		}
		turn, err := lock(now, lockPath(path), unix.LOCK_EX)
		if err != nil {
			continue
		}
		if f, err := os.Open(path); err == nil {
			removeUnused(f)
			_ = f.Close()
		}
		_ = turn.Close()
	}
}

// removeUnused removes a block unless another program has it open. The caller must hold the block's
// lock file.
func removeUnused(f *os.File) {
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
		_ = os.Remove(f.Name())
	}
}

// lock opens a file and waits for its lock until ctx ends.
func lock(ctx context.Context, path string, how int) (*os.File, error) {
	flags := os.O_RDONLY
	if how == unix.LOCK_EX {
		flags = os.O_RDWR | os.O_CREATE
	}
	for {
		switch f, err := disk.Lock(path, flags, how|unix.LOCK_NB); {
		case errors.As(err, new(*fs.PathError)):
			return nil, fmt.Errorf("opening a shared block: %w", err)
		case !errors.Is(err, unix.EWOULDBLOCK):
			return f, err
		case !lifetime.Sleep(ctx, lockRetryInterval):
			return nil, context.Cause(ctx)
		}
	}
}
