package storage

import (
	"context"
	"io/fs"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// Imported is the result of an import.
type Imported struct {
	Root  protocol.CID
	Bytes int64
	Files int
	// LinksLeft is the number of symbolic links that were skipped because they point outside the
	// directory.
	LinksLeft int
}

// Import stores the file or directory at path. It keeps only names and content, so equal trees have
// equal roots, which match Kubo's unixfs-v1-2025 profile. It keeps symbolic links that stay inside
// the directory and skips the others. Any other special file is an error. If path itself is a
// symbolic link, it is followed. If a file grows during the import, its original length is stored.
//
// If report is not nil, it is called with the number of bytes stored so far. The calls do not
// overlap.
func Import(ctx context.Context, p Putter, path string, report func(bytes int64)) (Imported, error) {
	imported, err := unixfs.Import(ctx, dag.AdderFor(p), path, report)
	return Imported(imported), err
}

// Export writes the file or directory under root to path, which must not exist. It writes to a
// temporary directory next to path and renames at the end, so a failure leaves nothing behind. It
// refuses names that would escape their directory.
//
// If report is not nil, it is called with the number of bytes written so far.
func Export(ctx context.Context, g Getter, root protocol.CID, path string, report func(bytes int64)) error {
	return wrapFull(unixfs.Export(ctx, g, root, path, report))
}

// RemoveAbandoned removes the temporary directories that interrupted exports left in the directory
// that contains path.
func RemoveAbandoned(path string) { unixfs.RemoveAbandoned(path) }

// IsProgram reports whether the file at path starts like a script or an ELF executable. The mesh
// stores no executable bit, so this decides which files get one.
func IsProgram(path string) bool { return unixfs.IsProgram(path) }

// ShortPath abbreviates a long path for use in messages.
func ShortPath(path string) string { return unixfs.ShortPath(path) }

// KindOf describes a special file's type, such as "a socket", for use in messages.
func KindOf(t fs.FileMode) string { return unixfs.KindOf(t) }

// Info describes a file or directory.
type Info struct {
	Dir   bool
	Size  int64 // total content size of all files
	Files int
}

// Stat describes the file or directory under root.
func Stat(ctx context.Context, g Getter, root protocol.CID) (Info, error) {
	info, err := unixfs.Stat(ctx, g, root)
	return Info(info), err
}

// Files calls visit for every file under root, in byte order of the full paths: "a-b", then "a/x",
// then "ab". It skips symbolic links, so each file is visited once under its own name. If root is a
// file, its path is "". The sizes are unverified claims, which a File checks as it reads.
func Files(ctx context.Context, g Getter, root protocol.CID, visit func(path string, file protocol.CID, size int64) error) error {
	return unixfs.Files(ctx, g, root, visit)
}
