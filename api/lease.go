package api

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// MaxHolder limits the length of the name that the holder of a lock or a retention chooses for itself.
const MaxHolder = 64

// LockOp is an operation on a lock.
type LockOp string

// The operations on a lock, and what a true result means for each.
const (
	LockAcquire LockOp = "acquire" // the caller holds the lock
	LockQueue   LockOp = "queue"   // like LockAcquire, but a refused caller joins the queue if it is empty
	LockRenew   LockOp = "renew"   // the caller still holds the lock, and no other holder has had it
	LockRelease LockOp = "release" // always true; also withdraws the caller from the queue
	LockTest    LockOp = "test"    // no other holder has the lock
)

// LockRequest asks for an operation on the lock of a path. All operations are idempotent.
type LockRequest struct {
	Op     LockOp `json:"op"`
	Path   string `json:"path"`
	Holder string `json:"holder"` // a unique name that the caller chooses
}

// Retention names content that a holder is reading.
//
// A holder adds a root when it opens a file. It renews its lease, and drops the roots of closed
// files, by sending its full set with a higher epoch. A full set replaces only the additions of
// earlier epochs, so it cannot undo an addition that overtook it.
type Retention struct {
	Holder string         `json:"holder" cbor:"1,keyasint"` // a unique name that the caller chooses
	Epoch  uint64         `json:"epoch" cbor:"2,keyasint,omitempty"`
	Roots  []protocol.CID `json:"roots" cbor:"3,keyasint,omitempty"`
	Full   bool           `json:"full,omitempty" cbor:"4,keyasint,omitempty"` // Roots is the full set
}

// Bounded implements protocol.Question.
func (r Retention) Bounded() bool {
	if r.Holder == "" || len(r.Holder) > MaxHolder {
		return false
	}
	return len(r.Roots) <= protocol.MaxRoots && !slices.Contains(r.Roots, "")
}
