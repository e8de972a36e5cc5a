package api

import (
	"errors"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// Errors of any operation.
var (
	// ErrInput reports an invalid argument.
	ErrInput = errors.New("bad input")
	// ErrNotFound reports that no live node has the requested content.
	ErrNotFound = errors.New("not found on any live node")
	// ErrDiskFull reports that a node's disk is full or its quota is used up.
	ErrDiskFull = disk.ErrFull
	// ErrInUse reports that another process uses a node's directory.
	ErrInUse = errors.New("another meshnode uses this directory")
)

// Errors of operations on files, keys and pins.
var (
	// ErrUnreachable reports that too few replicas responded to answer correctly. Nothing was
	// written.
	ErrUnreachable = protocol.ErrNoQuorum
	// ErrMaybe reports that too few replicas acknowledged a write. The write may or may not take
	// effect.
	ErrMaybe = protocol.ErrUnconfirmed
	// ErrChanged reports that a conditional write found a different value than it expected.
	ErrChanged = errors.New("the value has changed")
	// ErrNoKey reports that a key does not exist.
	ErrNoKey = errors.New("no such key")
	// ErrNotPinned reports that content has no pin.
	ErrNotPinned = errors.New("not pinned")
)

// Errors of the shared tree, in addition to fs.ErrNotExist and fs.ErrExist. They are returned
// inside a *fs.PathError.
var (
	ErrNotFolder = errors.New("not a folder")
	ErrIsFolder  = errors.New("a folder")
	ErrNotEmpty  = errors.New("the folder is not empty")
)
