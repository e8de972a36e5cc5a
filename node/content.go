package node

import (
	"context"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Types of content.
type (
	// Added is the result of adding a file or directory. See [api.Added].
	Added = api.Added
	// Pin is a reason to keep a DAG. See [api.Pin].
	Pin = api.Pin
	// PinOptions says how to keep content. See [api.PinOptions].
	PinOptions = api.PinOptions
	// Segments describes the copies of spread content. See [api.Segments].
	Segments = api.Segments
	// Holder is a live node that has a file, a directory or a result. See [api.Holder].
	Holder = api.Holder
	// StoredFile names the content of a file. See [api.StoredFile].
	StoredFile = api.StoredFile
	// FileRange is a part of a file that the same nodes hold. See [api.FileRange].
	FileRange = api.FileRange
	// Copying summarizes the files that were written on a node and are not yet replicated. See [api.Copying].
	Copying = api.Copying
	// ImportedCAR is the result of importing a CAR file. See [api.ImportedCAR].
	ImportedCAR = api.ImportedCAR
)

// Add imports a local file or directory and pins it. It returns when three nodes, or all live storing
// nodes if there are fewer, hold every block. Content that does not fit on one node is spread.
// It leaves out the credentials in a directory, such as .env, and then returns both what it has stored and ErrInput.
// Progress may be nil.
func (n *Node) Add(ctx context.Context, path string, progress Progress) (Added, error) {
	return n.AddWith(ctx, path, PinOptions{}, progress)
}

// AddWith is like Add with options. It fails with ErrDiskFull if the mesh has no room.
func (n *Node) AddWith(ctx context.Context, path string, o PinOptions, progress Progress) (Added, error) {
	return n.core.Content.Add(ctx, path, o, progress)
}

// Lend stores the data from r on this node only. Other nodes can read it by its CID until release is
// called or the node stops. Lend fails with ErrDiskFull, and with ErrInput if r fails.
func (n *Node) Lend(ctx context.Context, r io.Reader) (c protocol.CID, release func(), err error) {
	return n.core.Content.Lend(ctx, r)
}

// Cat writes a file to w, from whichever nodes have it. It fails with ErrNotFound, and with ErrInput
// for a directory.
func (n *Node) Cat(ctx context.Context, c protocol.CID, w io.Writer) error {
	return n.core.Content.Cat(ctx, c, w)
}

// Size returns the size of a file, or of all files in a directory. It fails with ErrNotFound.
func (n *Node) Size(ctx context.Context, c protocol.CID) (int64, error) {
	return n.core.Content.Size(ctx, c)
}

// Get writes a file or directory to a local path that must not exist. It fails with ErrNotFound.
func (n *Node) Get(ctx context.Context, c protocol.CID, path string, progress Progress) error {
	return n.core.Content.Get(ctx, c, path, progress)
}

// Blocks returns a getter for the blocks of a DAG, wherever in the mesh they are. It fails with
// storage.ErrNotFound for a block that no live node has.
func (n *Node) Blocks(ctx context.Context, root protocol.CID) storage.Getter {
	return n.core.Replicas.Reader(ctx, root)
}

// Holders returns the live nodes of this region that hold a whole DAG.
func (n *Node) Holders(ctx context.Context, root protocol.CID) []peer.ID {
	return n.core.Replicas.HoldersOf(ctx, root)
}

// Find returns the live nodes in all regions that hold a whole DAG or, if there are none, its root
// block. It fails with ErrNotFound.
func (n *Node) Find(ctx context.Context, root protocol.CID) ([]Holder, error) {
	return n.core.Replicas.Locate(ctx, root)
}

// FindRanges returns, for each file, the ranges that the same live nodes of this region hold. It fails with
// ErrNotFound if it cannot list the segments of a spread file.
func (n *Node) FindRanges(ctx context.Context, files []StoredFile) ([][]FileRange, error) {
	return n.core.Replicas.FindRanges(ctx, files)
}

// Pin keeps a DAG that some node has until it is unpinned. Copies is the number of nodes that hold
// it, or 0 for the default. Pin fails with ErrNotFound and ErrInput.
func (n *Node) Pin(ctx context.Context, root protocol.CID, copies int) (Pin, error) {
	return n.PinWith(ctx, root, PinOptions{Copies: copies})
}

// PinWith is like Pin with options. It never shortens an existing pin.
func (n *Node) PinWith(ctx context.Context, root protocol.CID, o PinOptions) (Pin, error) {
	return n.core.Content.Pin(ctx, root, o)
}

// Spread sums up the segments of all spread content in the region. Copies and CopiesWanted are those of
// the content with the fewest copies. CopiesWanted is 0 if nothing is spread.
func (n *Node) Spread(ctx context.Context) (Segments, error) { return n.core.Content.Spread(ctx) }

// Unpin removes a pin. Content that nothing else keeps is deleted some time later. Unpin fails with
// ErrNotPinned.
func (n *Node) Unpin(ctx context.Context, root protocol.CID) error {
	return n.core.Content.Unpin(ctx, root)
}

// Pins returns the pins of a DAG, or all pins for the zero CID, sorted by CID. It includes content
// that a release without pins left on this node, and fails with ErrUnreachable.
func (n *Node) Pins(ctx context.Context, root protocol.CID) ([]Pin, error) {
	return n.core.Content.Pins(ctx, root)
}

// ExportCAR writes a DAG to w as a CAR file. It fails with ErrNotFound.
func (n *Node) ExportCAR(ctx context.Context, c protocol.CID, w io.Writer) error {
	return n.core.Content.ExportCAR(ctx, c, w)
}

// StoreBundle stores the files in r as one file, which can be the input of jobs; see
// [StageSpec.Pieces]. It shares the blocks of unchanged files with earlier bundles. Only this node keeps
// it, until release is called. The format of r is that of the route /v1/bundles in
// docs/reference/http-api.md.
func (n *Node) StoreBundle(ctx context.Context, r io.Reader) (root protocol.CID, release func(), err error) {
	return n.core.Content.StoreBundle(ctx, r)
}

// StoreFileSet is like StoreBundle for a directory, which r holds as a tar file; see JobSpec.FileSet.
// It fails with ErrNoCapableNode if a worker runs a release that has no file sets, and with ErrNotFound if
// an entry names content that no node has.
func (n *Node) StoreFileSet(ctx context.Context, r io.Reader) (root protocol.CID, release func(), err error) {
	return n.core.Content.StoreFileSet(ctx, r)
}

// HoldStored reports for each root whether this node itself has all of that content, and keeps it until release
// is called. A file set can then name the content instead of repeating it. HoldStored fails with ErrInput for a
// malformed CID.
func (n *Node) HoldStored(ctx context.Context, roots []protocol.CID) (held []bool, release func(), err error) {
	return n.core.Content.HoldStored(ctx, roots)
}

// CacheFiles returns a directory in the node's cache with the files of some sets, which the caller must not change.
// It stays while a process holds a shared flock on its parent. Progress may be nil. CacheFiles fails with ErrInput
// and ErrNotFound.
func (n *Node) CacheFiles(ctx context.Context, q api.CachedFiles, progress Progress) (dir string, err error) {
	return n.features.environments.Serve(ctx, n.features.tenants, q, progress)
}

// ExportFileSet writes a stored directory to w as a tar file. It fails with ErrNotFound.
func (n *Node) ExportFileSet(ctx context.Context, root protocol.CID, w io.Writer) error {
	return n.core.Content.ExportFileSet(ctx, root, w)
}

// ImportCAR stores a CAR file, and replicates and pins its roots as Add does. If the file is invalid,
// or lacks blocks that this node does not have either, it stores nothing and fails with ErrInput.
// Size is the file's size for progress, or 0.
func (n *Node) ImportCAR(ctx context.Context, r io.Reader, size int64, progress Progress) (ImportedCAR, error) {
	return n.core.Content.ImportCAR(ctx, r, size, progress)
}
