package route

import (
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// The routes of content by CID.
var (
	// Add imports the local file or directory `{"path", "keep", "copies", "spread"}`. It reports
	// `{"done", "total"}` bytes, and returns the added content. Without `keep`, the content stays until
	// it is unpinned.
	Add = transfer[Import, api.Added]("POST /v1/add")
	// Cat returns the file.
	Cat = raw[protocol.CID]("GET /v1/files/{cid}")
	// Window reads files through [shared memory](fsspec.md#window-protocol).
	Window = upgrade[None]("POST /v1/window", "meshnode-window/1")
	// Size returns the `{"bytes"}` of the file, or of all files in the directory.
	Size = call[protocol.CID, SizeReply]("GET /v1/files/{cid}/size")
	// Get writes the file or directory to the new local `{"path"}`, and reports `{"done", "total"}` bytes.
	Get = transfer[Export, None]("POST /v1/files/{cid}/get")
	// ExportCAR returns a CAR file with all blocks.
	ExportCAR = raw[protocol.CID]("GET /v1/files/{cid}/car")
	// ImportCAR takes a CAR file as the body. It reports `{"done", "total"}` bytes, and returns a summary
	// of the import.
	ImportCAR = transfer[Content, api.ImportedCAR]("POST /v1/car")
	// Bundle takes files as the body, and reports `{"cid"}` once they are stored. It stays open.
	Bundle = watch[Content, Root, None]("POST /v1/bundles")
	// FileSet takes a directory as a tar file, and reports `{"cid"}` once it is stored. It stays open.
	FileSet = watch[Content, Root, None]("POST /v1/filesets")
	// Hold takes `{"cids"}`, and reports `{"held"}`, which says for each whether this node has all of it. It
	// stays open, and the node keeps that content until it ends.
	Hold = watch[Roots, Held, None]("POST /v1/holds")
	// Identify takes `{"paths"}`, a list of local paths in base64. For each, it returns the
	// `"DEVICE:INODE"` of the file that the node finds there, or `""` if it can read none.
	Identify = call[Paths, []string]("POST /v1/local/identify")
	// Copies takes local files as a tar file, and reports the `{"path"}` of a directory in which the node
	// has unpacked them. It stays open, and the directory is removed when it ends.
	Copies = watch[Content, Directory, None]("POST /v1/local/copies")
	// ExportFileSet returns a stored directory as a tar file.
	ExportFileSet = raw[protocol.CID]("GET /v1/filesets/{cid}")
	// CacheFiles takes `{"key", "name", "version", "sets", "relocate"}`, and returns the `{"path"}` of a directory in
	// the node's cache with the files of those sets. A shared `flock` on its parent keeps it there.
	CacheFiles = transfer[api.CachedFiles, Directory]("POST /v1/envs")
)

// The routes of pins and of the store's maintenance.
var (
	// Pin takes `{"cid", "copies", "keep", "spread"}`, and returns the pin.
	Pin = transfer[Pinning, api.Pin]("POST /v1/pin")
	// Unpin removes the pin of `{"cid"}`.
	Unpin = action[Pinning]("POST /v1/unpin")
	// Pins returns the pins of `{"cid"}`, or all pins for `{}`.
	Pins = call[Pinning, []api.Pin]("POST /v1/pins")
	// Spread sums up the segments of all spread content: their `count`, the `copies` of the least
	// replicated one, and the number on each of the `holders`.
	Spread = call[None, api.Segments]("GET /v1/spread")
	// Find returns the nodes that hold `{"cid"}`.
	Find = call[Pinning, []api.Holder]("POST /v1/find")
	// FindRanges takes `{"files"}`, a list of `{"cid", "spread"}`. For each file, it returns the ranges that
	// the same nodes hold, as a list of `{"offset", "holders"}`.
	FindRanges = call[StoredFiles, [][]api.FileRange]("POST /v1/find/ranges")
	// Usage returns what takes the space of each live node: a list of `{"node", "file_bytes", "held_bytes",
	// "job_bytes", "write_bytes", "cache_bytes", "free_bytes", "reserve_bytes", "largest_jobs"}`.
	Usage = call[None, []api.StoreUsage]("GET /v1/usage")
	// Collect takes `{"MinAge", "All", "DryRun", "Held"}`, and returns the summary
	// `{"Blocks", "Bytes", "Kept", "Waiting"}`.
	Collect = transfer[CollectOptions, Collected]("POST /v1/collect")
	// Scrub verifies the node's blocks at `{"rate"}` bytes per second, where 0 is unlimited, and returns
	// the damaged ones.
	Scrub = transfer[Rate, api.Scrubbed]("POST /v1/scrub")
	// Check takes the same `{"rate"}`, and returns the repaired and the lost content.
	Check = transfer[Rate, api.Checked]("POST /v1/check")
	// Backup copies the node to the local directory `{"path"}`, and returns `{"dir", "bytes", "copied_bytes"}`.
	Backup = transfer[BackupDir, api.BackedUp]("POST /v1/backup")
)

// The routes of a private IPFS network.
var (
	// IPFS returns the node's identity and peers in the private IPFS network.
	IPFS = call[None, api.IPFSStatus]("GET /v1/ipfs", quick)
	// ConnectIPFS connects to the IPFS node at `{"addr"}`.
	ConnectIPFS = action[Address]("POST /v1/ipfs/connect")
	// PublishIPFS serves `{"cid"}` to IPFS nodes, and returns the publication.
	PublishIPFS = transfer[Root, api.Publication]("POST /v1/ipfs/publish")
	// UnpublishIPFS stops serving `{"cid"}`.
	UnpublishIPFS = action[Root]("POST /v1/ipfs/unpublish")
	// PublishedIPFS returns all publications.
	PublishedIPFS = call[None, []api.Publication]("GET /v1/ipfs/published")
	// FetchIPFS takes `{"cid", "from", "wait"}`, and returns a summary of the fetched content.
	FetchIPFS = transfer[api.IPFSFetch, api.IPFSFetched]("POST /v1/ipfs/fetch")
)

// Block is the part of the [gateway] that returns one block, if Format is "raw".
//
// [gateway]: https://specs.ipfs.tech/http-gateways/path-gateway/
var Block = raw[BlockRequest]("GET /ipfs/{cid}")

type (
	// Import names a local file or directory to store.
	Import struct {
		Path   string        `json:"path"`
		Keep   time.Duration `json:"keep,omitempty"` // zero means forever
		Copies int           `json:"copies,omitempty"`
		Spread bool          `json:"spread,omitempty"`
	}
	// Export names content or a job, and the local path to write it to.
	Export struct {
		CID  protocol.CID `url:"cid" json:"-"`
		Path string       `json:"path"`
	}
	// Paths lists local paths, which need not be UTF-8.
	Paths struct {
		Paths [][]byte `json:"paths"`
	}
	// Directory names a local directory.
	Directory struct {
		Path string `json:"path"`
	}
	// Content is a request that has only a raw body.
	Content struct{ Upload }
	// Root names a DAG.
	Root struct {
		CID protocol.CID `json:"cid"`
	}
	// Roots names several DAGs.
	Roots struct {
		CIDs []protocol.CID `json:"cids"`
	}
	// Held says for each of some Roots whether a node has it.
	Held struct {
		Held []bool `json:"held"`
	}
	// BlockRequest names a block.
	BlockRequest struct {
		CID    protocol.CID `url:"cid"`
		Format string       `url:"format"`
	}
	// Pinning names a DAG and how to keep it. Zero values select the default copies, and forever.
	Pinning struct {
		CID    protocol.CID  `json:"cid"`
		Copies int           `json:"copies,omitempty"`
		Keep   time.Duration `json:"keep,omitempty"`
		Spread bool          `json:"spread,omitempty"`
	}
	// StoredFiles lists files by their content.
	StoredFiles struct {
		Files []api.StoredFile `json:"files"`
	}
	// Rate is a limit in bytes per second.
	Rate struct {
		Rate int64 `json:"rate"`
	}
	// SizeReply is a size.
	SizeReply struct {
		Bytes int64 `json:"bytes"`
	}
	// BackupDir is the directory of a backup.
	BackupDir struct {
		Path string `json:"path"`
	}
	// CollectOptions and Collected convert to the types of package storage, which would link its database
	// into every client.
	CollectOptions struct {
		MinAge      time.Duration
		All, DryRun bool
		Held        bool `json:",omitempty"`
	}
	Collected struct {
		Blocks, Bytes, Kept, Waiting int64
		JobBytes                     int64 `json:",omitempty"`
	}
)

func (q *Import) localPath() *string    { return &q.Path }
func (q *BackupDir) localPath() *string { return &q.Path }
func (q *Export) localPath() *string    { return &q.Path }
