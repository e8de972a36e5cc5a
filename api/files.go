package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// TreePrefix marks a job input as a path in the shared tree. The path may name a file, a directory
// (every file below it) or a path.Match pattern.
const TreePrefix = "mesh:"

// FileKind is the type of an entry in the shared tree.
type FileKind string

// The kinds of entries in the shared tree.
const (
	KindFile   FileKind = "file"
	KindFolder FileKind = "folder"
	KindLink   FileKind = "link" // a symbolic link, which is stored but not followed
)

// FileInfo describes a file, directory or symbolic link in the shared tree.
type FileInfo struct {
	Path    string       `json:"path"`
	Kind    FileKind     `json:"kind"`
	CID     protocol.CID `json:"cid,omitempty"` // content of a file
	Size    int64        `json:"size"`          // length of a file in bytes
	Mode    uint32       `json:"mode"`          // permission bits; stored but not enforced
	ModTime time.Time    `json:"mod_time"`
	Target  string       `json:"target,omitempty"` // target of a symbolic link
	Copies  int          `json:"copies,omitempty"` // requested number of copies of a file
	// Spread means that each segment of the file has holders of its own, so that no node needs all of
	// it. In a write, it asks for that.
	Spread bool    `json:"spread,omitempty"`
	By     peer.ID `json:"by,omitempty"` // node that wrote this version
	// ConflictOf is set for a conflict file that is still a version of another path, and names that
	// path. Unlike the conflict file's own name, it is never shortened.
	ConflictOf string `json:"conflict_of,omitempty"`

	// Holders lists the live nodes that have the whole file, and CopiesWanted is how many of the
	// live nodes should have it. Only Tree.FindCopies sets them.
	Holders      []peer.ID `json:"holders,omitzero"`
	CopiesWanted int       `json:"copies_wanted,omitempty"`
	// Segments describes the copies of a spread file, which needs no whole ones. Only Tree.FindCopies
	// sets it.
	Segments *Segments `json:"segments,omitempty"`
	// OnlyPortable reports that some of the file is only on portable nodes, although a stationary one is
	// live. Only Tree.FindCopies sets it.
	OnlyPortable bool `json:"only_portable,omitempty"`

	// New makes a write fail with fs.ErrExist if the path holds a different file.
	New bool `json:"new,omitempty"`
	// Base is the version that the content being written was derived from. If it is nil,
	// Tree.Write uses the version that the path has when the call begins, and other writes replace
	// the current file, whatever its content.
	Base *Base `json:"base,omitempty"`
}

// Base identifies the version of a file that an edit began from.
//
// If the file has different content when the edit is saved, both versions are kept: the saved one
// takes the path, and the other becomes a conflict file next to it. If the file or its directory was
// removed in the meantime, the save creates it again. If the path has become a directory, the saved
// version becomes the conflict file.
type Base struct {
	// CID is the content that the edit began from. The zero value means that the file did not
	// exist.
	CID protocol.CID `json:"cid,omitempty"`
	// Strict makes the write conditional. Unless the path still holds exactly that content, or
	// still does not exist, the write fails with ErrChanged and changes nothing. Of several
	// concurrent strict writes with the same base on connected nodes, at most one succeeds.
	Strict bool `json:"strict,omitempty"`
	// KeepMode says that the edit did not change the permission bits, so the file keeps those that
	// it has when it is saved. FileInfo.Mode then applies only if there is no such file.
	KeepMode bool `json:"keep_mode,omitempty"`
	// Draft says that the content at CID is an unfinished state of this same save, as when a program
	// flushes a file that it keeps open. The trash does not keep it.
	Draft bool `json:"draft,omitempty"`
}

// PutOptions configures Tree.Put.
type PutOptions struct {
	Copies int  `json:"copies,omitempty"` // copies of each file; 0 means the default
	Force  bool `json:"force,omitempty"`  // replace existing files and merge directories
	// KeepLink stores the source itself as a symbolic link if it is one. Links inside a directory are
	// always stored as links.
	KeepLink bool `json:"keep_link,omitempty"`
	// Spread places files of more than 1 MiB by segment, even if they would fit on one node.
	Spread bool `json:"spread,omitempty"`
	// WithCredentials also stores the entries of a directory that look like credentials, such as .env. Every member can
	// then read them.
	WithCredentials bool `json:"with_credentials,omitempty"`
}

// Transferred summarizes a transfer into or out of the shared tree.
type Transferred struct {
	Files   int   `json:"files"`
	Folders int   `json:"folders"`
	Links   int   `json:"links"`
	Bytes   int64 `json:"bytes"`
	Skipped int   `json:"skipped"` // files that already existed with the same content
	// Copies is the number of nodes that hold the least replicated of the whole files, and
	// CopiesWanted is the number that should. Copies is lower while nodes are out of space.
	Copies       int `json:"copies,omitempty"`
	CopiesWanted int `json:"copies_wanted,omitempty"`
	// Spread counts the files that were placed by segment, and SegmentCopies the copies of the least
	// replicated segment.
	Spread        int `json:"spread,omitempty"`
	SegmentCopies int `json:"segment_copies,omitempty"`
	// OnlyPortable reports that some content is only on portable nodes, because the stationary ones are full.
	OnlyPortable bool `json:"only_portable,omitempty"`
}

// Progress reports the bytes transferred so far. Total is 0 while it is unknown.
type Progress func(done, total int64)

// TreeCheck is the result of checking the shared tree.
type TreeCheck struct {
	// Names is the number of files, directories and links that were checked.
	Names int `json:"names"`
	// Folders lists the removed directories that were restored because they contain live entries.
	Folders []string `json:"restored_folders"`
	// Recovered lists the conflict files that were created for content that had lost its name.
	Recovered []string `json:"recovered"`
	// Repinned lists the files whose content was no longer protected from garbage collection.
	Repinned []string `json:"repinned"`
	// Missing lists the files whose content no live node has.
	Missing []FileInfo `json:"missing"`
	// Error says why the check stopped early. It is empty if the check is complete.
	Error string `json:"error,omitempty"`
}
