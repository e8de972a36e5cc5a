package storage

import (
	"context"
	"io/fs"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// DirEntry is a file, a directory or a symbolic link below a stored directory.
type DirEntry struct {
	Name    string      // slash-separated, relative to the directory
	Mode    fs.FileMode // the type, and the permission bits if ModTime is set
	ModTime time.Time   // zero for an entry without attributes
	Size    int64
	Content protocol.CID // of a file that is not empty
	Target  string       // of a link
}

// PutDirectory stores a UnixFS directory with the entries and their attributes. It adds the parents that
// are not listed. It only links the content of files, which the caller must store.
func PutDirectory(ctx context.Context, p Putter, entries []DirEntry) (protocol.CID, error) {
	return unixfs.PutEntries(ctx, dag.AdderFor(p), convert(entries, func(e DirEntry) unixfs.Entry { return unixfs.Entry(e) }))
}
