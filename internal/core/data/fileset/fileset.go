// Package fileset stores the files of a task's directory in the mesh: the files that all tasks of a
// job share, a checkpoint, or the files that a script left behind.
//
// A file set is a UnixFS directory with modes, times, links and empty directories. Each file has its
// own CID, so only the files that changed are stored and sent again. A [Builder] stores a set, and
// [Extract] reads one. Between a client and its node, a set travels as a tar file.
//
// The types of this package are not safe for concurrent use.
package fileset

import (
	"context"
	"fmt"
	"io"
	"io/fs"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// MaxEntries limits the files, directories and links of a set.
const MaxEntries = 100_000

// ErrTooMany is returned for a set with more than MaxEntries.
var ErrTooMany = fmt.Errorf("there are more than %d files; put them into an archive", MaxEntries)

// Builder stores a file set.
type Builder struct {
	Put     dag.Putter
	entries []unixfs.Entry
}

// Add stores an entry, and returns the CID of its content. It reads content only for a file that is
// not empty, and fails if that has fewer than f.Size bytes.
func (b *Builder) Add(ctx context.Context, f shellcmd.File, content io.Reader) (c protocol.CID, err error) {
	if f.Size > 0 {
		var size int64
		if c, size, err = unixfs.Write(ctx, dag.AdderFor(b.Put), io.LimitReader(content, f.Size)); err != nil {
			return "", err
		}
		if size < f.Size {
			return "", fmt.Errorf("reading %q: %w", f.Name, io.ErrUnexpectedEOF)
		}
	}
	return c, b.Link(f, c)
}

// Link adds an entry whose content is already stored.
func (b *Builder) Link(f shellcmd.File, content protocol.CID) error {
	if len(b.entries) == MaxEntries {
		return ErrTooMany
	}
	e := unixfs.Entry{Name: f.Name, Size: f.Size, Content: content, Target: f.Link}
	if f.Attrs != nil {
		e.Mode = f.Attrs.Mode()
		e.ModTime = f.Attrs.ModTime()
	}
	switch {
	case f.Folder:
		e.Mode |= fs.ModeDir
	case f.Link != "":
		e.Mode = fs.ModeSymlink
	}
	b.entries = append(b.entries, e)
	return nil
}

// Finish stores the directories, and returns the root of the set.
func (b *Builder) Finish(ctx context.Context) (protocol.CID, error) {
	return unixfs.PutEntries(ctx, dag.AdderFor(b.Put), b.entries)
}

// Entry is an entry of a stored set.
type Entry struct {
	shellcmd.File
	Content protocol.CID // of a file that is not empty
}

// List returns the entries of a set, with each directory before its own.
func List(ctx context.Context, get dag.Getter, root protocol.CID) ([]Entry, error) {
	stored, err := unixfs.Entries(ctx, get, root, MaxEntries)
	entries := make([]Entry, len(stored))
	for i, e := range stored {
		entries[i] = Describe(e)
	}
	return entries, err
}

// Describe converts an entry of a set's directory.
func Describe(e unixfs.Entry) Entry {
	f := shellcmd.File{Name: e.Name, Size: e.Size, Folder: e.Mode.IsDir(), Link: e.Target}
	if !e.ModTime.IsZero() {
		f.Attrs = shellcmd.NewAttrs(e.Mode, e.ModTime)
		f.Exec = e.Mode.IsRegular() && e.Mode&0o111 != 0
	}
	return Entry{f, e.Content}
}

// Extract passes the entries of a set to create.
func Extract(ctx context.Context, get dag.Getter, root protocol.CID, create shellcmd.CreateFunc) error {
	entries, err := List(ctx, get, root)
	for i := 0; err == nil && i < len(entries); i++ {
		err = entries[i].Extract(ctx, get, create)
	}
	return err
}

// Extract passes the entry to create.
func (e Entry) Extract(ctx context.Context, get dag.Getter, create shellcmd.CreateFunc) error {
	if e.Size == 0 {
		return create.Copy(e.File, nil)
	}
	content, err := unixfs.NewFile(ctx, get, e.Content)
	if err != nil {
		return err
	}
	return create.Copy(e.File, content)
}
