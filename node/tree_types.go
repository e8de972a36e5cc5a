package node

import "github.com/meshnode/meshnode/api"

// Types of the shared tree.
type (
	// FileKind is the type of an entry in the shared tree. See [api.FileKind].
	FileKind = api.FileKind
	// FileInfo describes a file, directory or symbolic link in the shared tree. See [api.FileInfo].
	FileInfo = api.FileInfo
	// Base identifies the version of a file that an edit began from. See [api.Base].
	Base = api.Base
	// PutOptions configures Tree.Put. See [api.PutOptions].
	PutOptions = api.PutOptions
	// Transferred summarizes a transfer into or out of the shared tree. See [api.Transferred].
	Transferred = api.Transferred
	// TreeCheck is the result of checking the shared tree. See [api.TreeCheck].
	TreeCheck = api.TreeCheck
	// Progress reports the bytes transferred so far. Total is 0 while it is unknown. See [api.Progress].
	Progress = api.Progress
)

// The kinds of entries in the shared tree.
const (
	KindFile   = api.KindFile
	KindFolder = api.KindFolder
	KindLink   = api.KindLink // a symbolic link, which is stored but not followed
)

// TreePrefix marks a job input as a path in the shared tree. The path may name a file, a directory
// (every file below it) or a pattern; see GlobTree.
const TreePrefix = api.TreePrefix

// Errors of operations on content, files, keys and pins.
var (
	// ErrInput reports an invalid argument.
	ErrInput = api.ErrInput
	// ErrNotFound reports that no live node has the requested content.
	ErrNotFound = api.ErrNotFound
	// ErrUnreachable reports that too few replicas responded to answer correctly. Nothing was
	// written.
	ErrUnreachable = api.ErrUnreachable
	// ErrMaybe reports that too few replicas acknowledged a write. The write may or may not take
	// effect.
	ErrMaybe = api.ErrMaybe
	// ErrChanged reports that a conditional write found a different value than it expected.
	ErrChanged = api.ErrChanged
	// ErrNoKey reports that a key does not exist.
	ErrNoKey = api.ErrNoKey
	// ErrNotPinned reports that content has no pin.
	ErrNotPinned = api.ErrNotPinned
)

// Errors of the shared tree, in addition to fs.ErrNotExist and fs.ErrExist. They are returned
// inside a *fs.PathError.
var (
	ErrNotFolder = api.ErrNotFolder
	ErrIsFolder  = api.ErrIsFolder
	ErrNotEmpty  = api.ErrNotEmpty
)
