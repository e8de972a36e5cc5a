package api

import "github.com/meshnode/meshnode/protocol"

// Scrubbed is the result of verifying every block on a node.
type Scrubbed struct {
	Blocks   int64          `json:"blocks"`
	Bytes    int64          `json:"bytes"`
	Damaged  []protocol.CID `json:"damaged"`  // corrupt blocks, which were removed
	Repaired []protocol.CID `json:"repaired"` // the damaged blocks that were fetched again
	Others   int64          `json:"others"`   // files in the store that are not blocks
}

// BackedUp is the result of backing up a node.
type BackedUp struct {
	Dir         string `json:"dir"`
	Bytes       int64  `json:"bytes"`        // in the whole backup
	CopiedBytes int64  `json:"copied_bytes"` // the part that was new
}

// Checked is the result of verifying every block on a node and looking for missing ones.
type Checked struct {
	Scrubbed
	Mended []Lack `json:"mended"` // DAGs that were incomplete and are now complete
	Lost   []Lack `json:"lost"`   // DAGs that are still incomplete
	// Rebuilt is the path to which a damaged database was moved after its readable records were
	// copied to a new one. It is normally empty.
	Rebuilt string `json:"rebuilt,omitempty"`
	// Stopped reports that the node is not running, so nothing could be fetched from other nodes.
	Stopped bool `json:"stopped,omitempty"`
	// Tree is the result of checking the shared tree. It is nil if the node is not running.
	Tree *TreeCheck `json:"tree,omitempty"`
}

// Lack is a file, a directory, or a job's input or result that has missing blocks.
type Lack struct {
	CID protocol.CID `json:"cid"`
	For string       `json:"for"` // a path in the shared tree, "pinned", or "job" and its ID
	// Missing counts the missing blocks, except those that only other missing blocks link to.
	Missing int `json:"missing"`
}
