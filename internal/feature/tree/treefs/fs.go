package treefs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// MaxName is the longest name in a path, in bytes.
	MaxName = 255
	// maxOpen limits the files that are open at once. Each may have a spool file.
	maxOpen = 4096
	// maxSize limits the size of a written file. A larger offset is a mistake, and saving the
	// file would have to read everything before it.
	maxSize = 1 << 42
	// leaseTimeout limits one call to the lease service.
	leaseTimeout = 15 * time.Second
	// closeTimeout limits how long Close tries to return leases, which expire anyway.
	closeTimeout = 3 * time.Second
)

// Errors in addition to those of the tree, which are passed on.
var (
	ErrReadOnly = errors.New("the file or file system is read-only")
	ErrTooLong  = fmt.Errorf("%w: a name of more than %d bytes, or a path of more than %d", api.ErrInput, MaxName, protocol.MaxEntryKey)
	ErrTooLarge = errors.New("the file would be too large")
	ErrTooMany  = fmt.Errorf("the limit of %d open files is reached", maxOpen)
	ErrLocked   = errors.New("the file is locked")
	ErrNoLock   = errors.New("the lock could not be taken")
	ErrLockLost = errors.New("the file's lock expired and another mount took it; unsaved changes are discarded")
)

// Names is the namespace of a tree.
type Names interface {
	Stat(ctx context.Context, path string) (api.FileInfo, error)
	List(ctx context.Context, path string) ([]api.FileInfo, error)
	Mkdir(ctx context.Context, path string, mode fs.FileMode, parents bool) error
	Symlink(ctx context.Context, target, path string) error
	SetAttributes(ctx context.Context, path string, mode *fs.FileMode, modTime *time.Time) error
	Remove(ctx context.Context, path string, all bool) error
	Rename(ctx context.Context, from, to string) error
	CopyNew(ctx context.Context, from, to string, move bool) error
}

// Contents reads and writes the files of a tree.
type Contents interface {
	Read(ctx context.Context, info api.FileInfo, offset, length int64, w io.Writer) error
	Write(ctx context.Context, info api.FileInfo, r io.Reader) (api.FileInfo, error)
	// WriteHere is like Write, but does not wait for copies on other nodes. Copied waits for them.
	WriteHere(ctx context.Context, info api.FileInfo, r io.Reader) (api.FileInfo, error)
	Copied(ctx context.Context, root protocol.CID) error
}

// Tree is what an FS works on. *node.Tree implements it.
type Tree interface {
	Names
	Contents
}

// Leases locks paths and retains content for an FS. *lease.Service implements it.
type Leases interface {
	Lock(ctx context.Context, q api.LockRequest) (ok bool, err error)
	Retain(ctx context.Context, q api.Retention) error
}

// noLeases grants every lock and retains nothing.
type noLeases struct{}

func (noLeases) Lock(context.Context, api.LockRequest) (bool, error) { return true, nil }
func (noLeases) Retain(context.Context, api.Retention) error         { return nil }

// Options configures an FS. The zero value of a field selects its default.
type Options struct {
	Root     string // directory of the tree that appears as "/"; default "/"
	ReadOnly bool
	Leases   Leases // without it, locks are local to the FS and content is not retained
	Log      *slog.Logger
	// Grace is how long operations wait for nodes that are out of reach, before they fail with ErrOutage. By
	// default they fail at once, with the tree's error.
	Grace time.Duration

	SpoolDir   string // holds the files that are being written; default: the system's temporary directory
	SpoolLimit int64  // bounds their total size; default: none
	// SaveFailed is called for every save that fails, before its caller learns of it. It must not use the FS.
	SaveFailed func(path string, err error)
}

// FS is a file system over a tree. Its paths are absolute.
type FS struct {
	tree     Tree
	leases   Leases
	root     string
	readOnly bool
	grace    time.Duration // is added to the timeouts of operations that wait for it
	spool    string        // a temporary directory, which Close removes
	log      *slog.Logger
	attrs    attributeCache
	blocks   *blockCache
	retainer *retainer

	spoolLimit int64
	spoolSize  atomic.Int64 // the sum of file.spoolSize
	saveFailed func(path string, err error)

	group *lifetime.Group // stopped by Close; fetches and lease operations outlive the request that began them

	mu        sync.Mutex // guards the fields below, and those of openPath and file that say so
	open      map[string]*openPath
	openFiles int
	last      uint64 // number of the newest file
}

// New returns a file system. The caller must call Close.
func New(tree Tree, o Options) (*FS, error) {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.Leases == nil {
		o.Leases = noLeases{}
	}
	if o.Grace > 0 {
		tree = retryingTree{tree, retrier{o.Grace}}
		o.Leases = retryingLeases{o.Leases, retrier{o.Grace}}
	}
	spool, err := os.MkdirTemp(o.SpoolDir, "meshnode-spool-")
	if err != nil {
		return nil, fmt.Errorf("creating a folder for files that are being written: %w", err)
	}
	t := &FS{
		tree: tree, leases: o.Leases, root: path.Join("/", o.Root), readOnly: o.ReadOnly, spool: spool, log: o.Log,
		group: lifetime.NewGroup(), open: map[string]*openPath{}, spoolLimit: o.SpoolLimit, saveFailed: o.SaveFailed,
		grace: o.Grace,
	}
	t.blocks = newBlockCache(tree, t.group, fetchTimeout+t.grace)
	t.retainer = newRetainer(t)
	return t, nil
}

// Spool returns the directory of the spool files. Its free space limits the size of a written file.
func (t *FS) Spool() string { return t.spool }

// ReadOnly reports whether the file system refuses changes.
func (t *FS) ReadOnly() bool { return t.readOnly }

// Save saves every open file that has unsaved changes.
func (t *FS) Save(ctx context.Context) error {
	var errs []error
	for _, f := range t.filesBelow(t.root) {
		errs = append(errs, f.save(ctx))
	}
	return errors.Join(errs...)
}

// Close returns all leases and stops all background work. Unsaved changes are lost.
func (t *FS) Close() error {
	t.group.Stop()
	t.group.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for _, f := range t.filesBelow(t.root) {
		f.drop()
		f.at.lease.release(ctx)
	}
	t.retainer.close(ctx)
	return os.RemoveAll(t.spool)
}

// full returns the path in the tree for a path of this file system.
func (t *FS) full(name string) (string, error) {
	clean := path.Join(t.root, path.Join("/", name))
	if len(clean) > protocol.MaxEntryKey || len(path.Base(clean)) > MaxName {
		return "", &fs.PathError{Op: "open", Path: name, Err: ErrTooLong}
	}
	return clean, nil
}

// changing is like full, for a path that is about to be modified.
func (t *FS) changing(name string) (string, error) {
	if t.readOnly {
		return "", &fs.PathError{Op: "change", Path: name, Err: ErrReadOnly}
	}
	return t.full(name)
}

// Within reports whether name is the path at, or is below it.
func Within(at, name string) bool {
	return name == at || at == "/" || strings.HasPrefix(name, at+"/")
}

func pathError(op, name string, err error) error {
	var named *fs.PathError
	if err == nil || errors.As(err, &named) {
		return err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}
