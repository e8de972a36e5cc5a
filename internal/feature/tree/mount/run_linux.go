package mount

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
)

const (
	// kernelCacheTTL is how long the kernel caches names and attributes, on top of the cache in
	// treefs.
	kernelCacheTTL = 500 * time.Millisecond
	// maxTransfer bounds one read or write.
	maxTransfer = 1 << 20
	// maxBackground bounds the kernel's pending background requests, such as read-ahead.
	maxBackground = 64
	// saveTimeout bounds saving the files that are still open when the mount stops.
	saveTimeout = time.Minute
	// stopTimeout is how long pending requests may take to finish when the mount stops.
	stopTimeout = time.Second
	// fsName is the name of the file system in the mount table.
	fsName = "meshnode"
)

// Run mounts the tree and serves it until ctx is canceled or the directory is unmounted. It then saves
// the files that are still open. It fails with ErrUnsupported, ErrNoFUSE, ErrNoHelper and
// ErrMountpoint.
func Run(ctx context.Context, c Config) error {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	dir, err := mountpoint(c.Dir)
	if err != nil {
		return err
	}
	if err := checkFUSE(); err != nil {
		return err
	}
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	m := newMounted(life, c.Files, c.Log)
	server, err := m.serve(dir)
	if err != nil {
		detach(dir, c.Log) // a failed attempt may leave a mount without a server
		return fmt.Errorf("mounting on %s: %w", dir, err)
	}
	device := deviceOf(dir)
	if c.Ready != nil {
		c.Ready()
	}
	served := make(chan struct{})
	go func() { server.Wait(); close(served) }()
	select {
	case <-served: // unmounted from outside
		return m.save(ctx)
	case <-ctx.Done():
	}
	saved := m.save(ctx)
	m.stop(dir, device, end, served)
	return saved
}

// serve mounts the tree and starts answering the kernel's requests.
func (m *mounted) serve(dir string) (*fuse.Server, error) {
	server, err := m.newServer(dir, os.Geteuid() == 0)
	if err != nil {
		return nil, err
	}
	go server.Serve()
	return server, server.WaitMount()
}

// newServer returns a server for a mount point. If direct is set, it calls mount(2) itself.
func (m *mounted) newServer(dir string, direct bool) (*fuse.Server, error) {
	o := m.options(direct)
	return fuse.NewServer(rawFS{fs.NewNodeFS(&entry{m: m}, o)}, dir, &o.MountOptions)
}

// mounted is the state of one mount.
type mounted struct {
	files    *treefs.FS
	life     context.Context // parent of all requests; the kernel's own context is canceled by any signal
	log      *slog.Logger
	uid, gid uint32
	since    time.Time
	failTask func(error) // nil unless the mount is a task's; see ServeDevice

	generations atomic.Uint64 // tells apart the kernel inodes that share an inode number
	retries     retries
	writers     sync.Map // the open, writable handles, as *handle -> nil
}

func (m *mounted) options(direct bool) *fs.Options {
	remember := kernelCacheTTL
	o := &fs.Options{
		EntryTimeout: &remember, AttrTimeout: &remember,
		NullPermissions: true,
		UID:             m.uid, GID: m.gid,
		MountOptions: fuse.MountOptions{
			Name: fsName, FsName: fsName,
			Options:       []string{"default_permissions"}, // the kernel checks modes
			MaxWrite:      maxTransfer,
			MaxBackground: maxBackground,
			DisableXAttrs: true,
			EnableLocks:   true,
			DirectMount:   direct,
			Logger:        slog.NewLogLogger(m.log.With("from", "fuse").Handler(), slog.LevelDebug),
		},
	}
	if m.files.ReadOnly() {
		o.Options = append(o.Options, "ro")
		if o.DirectMount {
			o.Options = o.Options[:len(o.Options)-1] // mount(2) takes it as a flag instead
			o.DirectMountFlags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_RDONLY
		}
	}
	return o
}

func (m *mounted) save(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	if err := m.files.Save(ctx); err != nil {
		return fmt.Errorf("saving the files that were still open: %w", err)
	}
	return nil
}

// stop unmounts the directory even if it is in use, and unblocks the processes that wait for it.
func (m *mounted) stop(dir string, device uint64, stop func(), served <-chan struct{}) {
	detach(dir, m.log)
	if lifetime.Within(stopTimeout, served) {
		return
	}
	stop()               // cancels the requests that wait for the tree
	abort(device, m.log) // disconnects the processes that still have files open
	if !lifetime.Within(stopTimeout, served) {
		m.log.Warn("the mount is still busy; the kernel releases it when this process exits", "folder", dir)
	}
}

// mountpoint validates the mount point and returns its real path. It first removes a stale mount
// that a killed process left there.
func mountpoint(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	if _, err := os.Lstat(dir); errors.Is(err, unix.ENOTCONN) && isOurs(dir) {
		detach(dir, slog.New(slog.DiscardHandler))
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return "", fmt.Errorf("%w: %w", ErrMountpoint, err)
	}
	in, err := os.ReadDir(dir)
	switch {
	case err != nil:
		return "", fmt.Errorf("%w: %w", ErrMountpoint, err)
	case isMounted(dir):
		return "", fmt.Errorf("%s: %w: it is already mounted; unmount it first: umount %s", dir, ErrMountpoint, shellword.Path(dir))
	case len(in) > 0:
		return "", fmt.Errorf("%s: %w: the folder is not empty, and the mount would hide its contents", dir, ErrMountpoint)
	}
	return dir, nil
}
