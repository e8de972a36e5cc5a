package api

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// MaxLargestJobs limits StoreUsage.LargestJobs.
const MaxLargestJobs = 16

// StoreUsage divides the bytes of a node's store among their owners. A block that several need counts
// for the first, in the order of the fields.
type StoreUsage struct {
	Node peer.ID `cbor:"-" json:"node"`

	Files int64 `cbor:"1,keyasint" json:"file_bytes"` // of the shared tree, and pinned content
	// Held is content that has no pin here, and is kept for a time for another region or a drained node.
	Held   int64 `cbor:"2,keyasint" json:"held_bytes"`
	Jobs   int64 `cbor:"3,keyasint" json:"job_bytes"`
	Writes int64 `cbor:"4,keyasint" json:"write_bytes"`            // in progress, and what programs have lent or have open
	Trash  int64 `cbor:"11,keyasint,omitempty" json:"trash_bytes"` // removed and overwritten files
	Caches int64 `cbor:"5,keyasint" json:"cache_bytes"`            // including garbage

	Free int64 `cbor:"6,keyasint" json:"free_bytes"`
	// Reserve is the part of Free that background copies and caches do not take.
	Reserve int64 `cbor:"7,keyasint" json:"reserve_bytes"`
	// LargestJobs are the largest parts of Jobs, in descending order.
	LargestJobs []JobBytes `cbor:"8,keyasint,omitempty" json:"largest_jobs,omitempty"`
	// Envs is the size of the node's cache of unpacked images, environments and Python packages. It counts each
	// file once, and not at all if the store has it.
	Envs int64 `cbor:"9,keyasint,omitempty" json:"env_bytes,omitempty"`
	// StoredEnvs is the part of Caches that the store shares with that cache.
	StoredEnvs int64 `cbor:"10,keyasint,omitempty" json:"stored_env_bytes,omitempty"`
}

// JobBytes is the space that one job takes.
type JobBytes struct {
	Job   protocol.CID `cbor:"1,keyasint" json:"job"`
	Bytes int64        `cbor:"2,keyasint" json:"bytes"`
}

// Used returns the bytes of all owners.
func (u *StoreUsage) Used() int64 { return u.Files + u.Held + u.Jobs + u.Writes + u.Trash + u.Caches }

// Bounded reports whether an honest node could have sent the usage.
func (u *StoreUsage) Bounded() bool {
	sizes := []int64{u.Files, u.Held, u.Jobs, u.Writes, u.Trash, u.Caches, u.Free, u.Reserve, u.Envs, u.StoredEnvs}
	for _, j := range u.LargestJobs {
		sizes = append(sizes, j.Bytes)
	}
	return len(u.LargestJobs) <= MaxLargestJobs && slices.Min(sizes) >= 0 && slices.Max(sizes) <= protocol.MaxBytes
}
