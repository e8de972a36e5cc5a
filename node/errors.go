package node

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Errors of a node's lifecycle and membership.
var (
	// ErrClosed reports that the node has stopped. Every method that can fail then fails with it,
	// unless its arguments are invalid too.
	ErrClosed = storage.ErrClosed
	// ErrStray is returned by Close and Run if a function in Config.Funcs is still running although
	// its context was canceled. The node is closed anyway.
	ErrStray = core.ErrStray
	// ErrDiskFull reports that this node's disk is full or its quota is used up.
	ErrDiskFull = storage.ErrFull
	// ErrInUse reports that another process uses the node's directory.
	ErrInUse = api.ErrInUse
	// ErrRegionFull reports that the node's region has the maximum number of members.
	ErrRegionFull = auth.ErrFull
	// ErrNoToken reports that the node was told to look for members but belongs to no mesh yet.
	ErrNoToken = auth.ErrNoToken
	// ErrNotAdmin reports that the node lacks the admin role.
	ErrNotAdmin = protocol.ErrNotAdmin
	// ErrRemoved reports that the node, or the member that invited it, was removed from the mesh.
	ErrRemoved = protocol.ErrRemoved
)

// FileError describes an unusable file in a node's directory, and the remedy. New fails with one if
// the node needs the file. See [datadir.FileError].
type FileError = datadir.FileError

// TakenError is the error of New when the token is for another mesh than the directory's, and the
// directory's mesh has members, files or jobs. See [auth.TakenError].
type TakenError = auth.TakenError

// RemovedError says which member was removed from the mesh, by whom and when. New, Run and Start
// fail with one if it is this node. It wraps ErrRemoved. See [auth.RemovedError].
type RemovedError = auth.RemovedError
