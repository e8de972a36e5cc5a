package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// TrashEntry is what one action has taken out of the shared tree: a file that was removed or overwritten, a link, or
// a directory with its contents.
type TrashEntry struct {
	// ID tells the entry from the others of its path.
	ID   string   `json:"id"`
	Path string   `json:"path"`
	Kind FileKind `json:"kind"`
	// Overwritten means that a newer version took its place.
	Overwritten bool      `json:"overwritten"`
	Removed     time.Time `json:"removed"`
	Expires     time.Time `json:"expires"`
	By          peer.ID   `json:"by"` // the node that removed it
	// BySeveral means that other nodes than By have removed parts of the directory.
	BySeveral bool  `json:"by_several,omitempty"`
	Files     int   `json:"files"`
	Bytes     int64 `json:"bytes"`
	// Missing counts the files whose content no live node has. Nodes drop it when they are short of space.
	Missing int `json:"missing"`
}

// RestoreOptions configures Tree.Restore.
type RestoreOptions struct {
	ID    string `json:"id,omitempty"`    // of a TrashEntry; the default is the latest
	Force bool   `json:"force,omitempty"` // replace files, which then go to the trash
}

// RestoreStep is what a restore would do at one path.
type RestoreStep struct {
	Path   string        `json:"path"`
	Kind   FileKind      `json:"kind"`  // of what would come back
	Bytes  int64         `json:"bytes"` // likewise
	Action RestoreAction `json:"action"`
}

// RestoreAction says whether a restore changes a path, or why it cannot.
type RestoreAction string

// The actions of a restore. Only the first two change the path, and each of the others makes the restore fail.
const (
	RestoreCreate      RestoreAction = "create"      // the path is free
	RestoreReplace     RestoreAction = "replace"     // the file or link at the path goes to the trash
	RestoreTaken       RestoreAction = "taken"       // the path has a file or link, which Force would replace
	RestoreBlocked     RestoreAction = "blocked"     // the path has a directory, which is never replaced
	RestoreUnavailable RestoreAction = "unavailable" // no live node has the content
)
