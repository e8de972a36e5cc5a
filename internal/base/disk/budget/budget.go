// Package budget decides how much of a node's store each class of data may take.
//
// It only computes, so the store and the simulator apply the same rules. From the top, a store's
// capacity is divided like this:
//
//	headroom   the last copy of something, and writes that have already begun
//	reserve    also new tasks, and writes that a user waits for
//	the rest   also background copies and caches
//
// The reserve includes the headroom. Entries and ledgers are outside the budget, because a node that
// cannot write them cannot free space either.
package budget

import "github.com/meshnode/meshnode/protocol"

const (
	// The headroom is about what one task writes. A small store has a sixteenth of its capacity.
	maxHeadroom   = 8 << 20
	headroomShare = 16

	// The reserve is a thirty-second of the capacity, within these bounds. The lower one lets a small job
	// run, and gives way only in a store that is smaller than four times that.
	reserveShare    = 32
	minReserve      = 32 << 20
	maxReserve      = 4 << 30
	maxReserveShare = 4
)

// Balance is the state of a store, in bytes.
type Balance struct {
	Used int64
	Free int64 // the lower of what the quota and the disk allow
}

func (b Balance) capacity() int64 { return b.Used + b.Free }

func (b Balance) headroom() int64 { return min(maxHeadroom, b.capacity()/headroomShare) }

// Reserve returns the space that background copies and caches leave free.
func (b Balance) Reserve() int64 {
	reserve := min(max(b.capacity()/reserveShare, minReserve), maxReserve)
	return min(reserve, b.capacity()/maxReserveShare)
}

// Room returns the size of the largest write of a class that may begin.
func (b Balance) Room(class protocol.SpaceClass) int64 {
	if class == protocol.SpaceWrite {
		return max(0, b.Free-b.headroom())
	}
	return b.Limit(class)
}

// Limit returns how much more a write of a class that has begun may store.
func (b Balance) Limit(class protocol.SpaceClass) int64 {
	if class.Background() {
		return max(0, b.Free-b.Reserve())
	}
	return b.Free
}

// Full reports whether the node must decline new tasks.
func (b Balance) Full() bool { return b.Room(protocol.SpaceWrite) == 0 }
