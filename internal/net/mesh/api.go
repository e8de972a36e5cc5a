package mesh

import (
	"context"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/meshnode/meshnode/internal/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/net/mesh/duplicate"
	"github.com/meshnode/meshnode/internal/net/mesh/load"
	"github.com/meshnode/meshnode/internal/net/mesh/nat"
	"github.com/meshnode/meshnode/internal/net/mesh/region"
	"github.com/meshnode/meshnode/internal/net/mesh/view"
)

// Types of the subpackages that appear in this package's API.
type (
	Admitted       = auth.Admitted
	Invitation     = auth.Invitation
	Out            = auth.Out
	RefusedError   = auth.RefusedError
	RemovedError   = auth.RemovedError
	TakenError     = auth.TakenError
	FileError      = datadir.FileError
	Cause          = dial.Cause
	DialFailure    = dial.Failure
	UnreachedError = dial.UnreachedError
	Twin           = duplicate.Twin
	Load           = load.Load
	Reachability   = nat.Reachability
	RegionInfo     = region.Info
	Member         = view.Member
)

// Member states, and the reasons for StateSuspect.
const (
	StateAlive      = view.StateAlive
	StateSuspect    = view.StateSuspect
	StateDead       = view.StateDead
	StateLeft       = view.StateLeft
	StateAway       = view.StateAway
	DoubtConnection = view.DoubtConnection
	DoubtProbes     = view.DoubtProbes
)

// Reachability states.
const (
	ReachUnknown = nat.ReachUnknown
	ReachPublic  = nat.ReachPublic
	ReachPrivate = nat.ReachPrivate
)

// Causes of a DialFailure.
const (
	CauseRefused    = dial.CauseRefused
	CauseSilent     = dial.CauseSilent
	CauseNoRoute    = dial.CauseNoRoute
	CauseTurnedAway = dial.CauseTurnedAway
	CauseOutOfDate  = dial.CauseOutOfDate
	CauseOtherNode  = dial.CauseOtherNode
	CauseStranger   = dial.CauseStranger
	CauseNoAddress  = dial.CauseNoAddress
	CauseOther      = dial.CauseOther
)

// Causes that Config.Refused receives.
const (
	RefusedMalformed = load.RefusedMalformed
	RefusedBounds    = load.RefusedBounds
	RefusedFlood     = load.RefusedFlood
	RefusedStranger  = load.RefusedStranger
	RefusedSignature = load.RefusedSignature
	RefusedReplay    = load.RefusedReplay
	RefusedIgnored   = load.RefusedIgnored
)

// Errors of the subpackages that this package returns.
var (
	ErrFull     = auth.ErrFull
	ErrNoToken  = auth.ErrNoToken
	ErrOlder    = auth.ErrOlder
	ErrSpent    = auth.ErrSpent
	ErrNoRegion = region.ErrNoRegion
	ErrGone     = view.ErrGone
)

// CauseOf classifies the error of one dial.
func CauseOf(err error) Cause { return dial.CauseOf(err) }

// Key loads or generates the private key of another host, stored in a node's directory. hint tells
// the user what to do if the file is damaged.
func Key(dir, name, hint string) (crypto.PrivKey, error) { return datadir.Key(dir, name, hint) }

// FindKey returns the first file at or below path that holds a node key or a mesh key, or "".
func FindKey(ctx context.Context, path string) (string, error) { return datadir.FindKey(ctx, path) }

// IsKey reports whether the file at path holds a node key or a mesh key.
func IsKey(path string) bool { return datadir.IsKey(path) }
