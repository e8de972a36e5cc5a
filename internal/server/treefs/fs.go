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
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Bounds.
const (
	// MaxName is the longest name in a path, in bytes.
	MaxName = 255
	// maxOpen bounds the files that are open at once, each with a file of this machine
	// if it is written.
	maxOpen = 4096
	// maxSize bounds a file that is written: beyond it an offset is a mistake, and all
	// that lies before it would have to be read.
	maxSize = 1 << 42
)

// Errors beside those of the tree, all of which are passed on.
var (
	ErrReadOnly = errors.New("it is open for reading only")
	ErrTooLong  = fmt.Errorf("%w: a name of more than %d bytes, or a path of more than %d", node.ErrInput, MaxName, protocol.MaxEntryKey)
	ErrTooLarge = errors.New("the file would be too large")
	ErrTooMany  = fmt.Errorf("%d files are open, and no more can be at once: close some", maxOpen)
)

// Names are the names of a tree.
type Names interface {
	Stat(ctx context.Context, path string) (node.FileInfo, error)
	List(ctx context.Context, path string) ([]node.FileInfo, error)
	Mkdir(ctx context.Context, path string, mode fs.FileMode, parents bool) error
	Symlink(ctx context.Context, target, path string) error
	SetAttributes(ctx context.Context, path string, mode *fs.FileMode, modTime *time.Time) error
	Remove(ctx context.Context, path string, all bool) error
	Rename(ctx context.Context, from, to string) error
}

// Contents are the contents of the files of a tree.
type Contents interface {
	Read(ctx context.Context, info node.FileInfo, offset, length int64, w io.Writer) error
	Write(ctx context.Context, info node.FileInfo, r io.Reader) (node.FileInfo, error)
	// WriteHere is Write that does not wait for copies on other machines, and Copied does.
	WriteHere(ctx context.Context, info node.FileInfo, r io.Reader) (node.FileInfo, error)
	Copied(ctx context.Context, root protocol.CID) error
}

// Tree is what an FS works on; *node.Tree is one.
type Tree interface {
	Names
	Contents
}

// Options of an FS. The zero value of a field means its default.
type Options struct {
	Root     string // the folder of the tree that is "/" here; "/"
	ReadOnly bool
	Spool    string // the folder for what is being written; one of the system's, which Close removes
	Log      *slog.Logger
}

// FS is a file system over a tree. Its paths are absolute, as those of the tree.
type FS struct {
	tree     Tree
	root     string
	readOnly bool
	spool    string
	ours     bool // the spool folder is ours to remove
	log      *slog.Logger
	known    attributes
	blocks   *blocks

	mu    sync.Mutex // of all below, and of the fields of files that say so
	files map[string]*file
	last  uint64 // file number
}

// New makes a file system. Whoever calls it calls Close.
func New(tree Tree, o Options) (*FS, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	t := &FS{tree: tree, root: path.Join("/", o.Root), readOnly: o.ReadOnly, spool: o.Spool, log: o.Log, files: map[string]*file{}}
	if t.spool == "" {
		dir, err := os.MkdirTemp("", "meshnode-spool-")
		if err != nil {
			return nil, fmt.Errorf("making a folder for files that are being written: %w", err)
		}
		t.spool, t.ours = dir, true
	}
	t.blocks = newBlocks(tree)
	return t, nil
}

// Spool is the folder for what is being written: its disk bounds a file.
func (t *FS) Spool() string { return t.spool }

// ReadOnly says that nothing can be changed.
func (t *FS) ReadOnly() bool { return t.readOnly }

// Save puts all files that were written and not closed into the tree.
func (t *FS) Save(ctx context.Context) error {
	var errs []error
	for _, f := range t.opened(t.root) {
		errs = append(errs, f.save(ctx))
	}
	return errors.Join(errs...)
}

// Close ends all; what was not saved before is lost.
func (t *FS) Close() error {
	t.blocks.close()
	for _, f := range t.opened(t.root) {
		f.drop()
	}
	if !t.ours {
		return nil
	}
	return os.RemoveAll(t.spool)
}

// full is the path in the tree of one of ours.
func (t *FS) full(name string) (string, error) {
	clean := path.Join(t.root, path.Join("/", name))
	if len(clean) > protocol.MaxEntryKey || len(path.Base(clean)) > MaxName {
		return "", &fs.PathError{Op: "open", Path: name, Err: ErrTooLong}
	}
	return clean, nil
}

// changing is the path in the tree of one of ours that is to be changed.
func (t *FS) changing(name string) (string, error) {
	if t.readOnly {
		return "", &fs.PathError{Op: "change", Path: name, Err: ErrReadOnly}
	}
	return t.full(name)
}

// opened are the files that are open at a path of the tree and below it, in an order
// that is the same for all: of their numbers.
func (t *FS) opened(at string) []*file {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []*file
	for name, f := range t.files {
		if within(at, name) {
			out = append(out, f)
		}
	}
	slices.SortFunc(out, byNumber)
	return out
}

func byNumber(a, b *file) int { return cmp.Compare(a.number, b.number) }

// within reports whether a path is another or below it.
func within(at, name string) bool {
	return name == at || at == "/" || strings.HasPrefix(name, at+"/")
}

// at is the file that is open at a path of the tree, nil if none is.
func (t *FS) at(full string) *file {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.files[full]
}
