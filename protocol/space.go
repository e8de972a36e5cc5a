package protocol

// SpaceClass ranks the claims on a node's store. A node treats a class that it does not know as
// SpaceCopy.
type SpaceClass uint8

// The classes of space. The zero value is that of earlier releases, which know no others.
const (
	// SpaceWrite is the class of running tasks and of writes that a user waits for.
	SpaceWrite SpaceClass = iota
	// SpaceLast is the class of data that no storing node has yet. It alone outranks SpaceWrite.
	SpaceLast
	// SpaceCopy is the class of further copies of files and results. They leave the reserve free.
	SpaceCopy
	// SpaceStandby is like SpaceCopy for the data of a running job, which gives such copies up if it
	// runs out of space.
	SpaceStandby
	// SpaceCache is like SpaceCopy for blocks that nothing keeps. They are evicted for any other class.
	SpaceCache
)

// Background reports whether the class must leave the reserve free.
func (c SpaceClass) Background() bool { return c >= SpaceCopy }

// MaxLargestJobs limits StoreUsage.LargestJobs.
const MaxLargestJobs = 16

// StoreUsage divides the bytes of a node's store among their owners. A block that several need counts
// for the first, in the order of the fields.
type StoreUsage struct {
	Files int64 `cbor:"1,keyasint" json:"file_bytes"` // of the shared tree, and pinned content
	// Held is content that has no pin here, and is kept for a time for another region or a drained node.
	Held   int64 `cbor:"2,keyasint" json:"held_bytes"`
	Jobs   int64 `cbor:"3,keyasint" json:"job_bytes"`
	Writes int64 `cbor:"4,keyasint" json:"write_bytes"` // in progress, and what running programs have lent
	Caches int64 `cbor:"5,keyasint" json:"cache_bytes"` // including garbage

	Free int64 `cbor:"6,keyasint" json:"free_bytes"`
	// Reserve is the part of Free that background copies and caches do not take.
	Reserve int64 `cbor:"7,keyasint" json:"reserve_bytes"`
	// LargestJobs are the largest parts of Jobs, in descending order.
	LargestJobs []JobBytes `cbor:"8,keyasint,omitempty" json:"largest_jobs,omitempty"`
}

// JobBytes is the space that one job takes.
type JobBytes struct {
	Job   CID   `cbor:"1,keyasint" json:"job"`
	Bytes int64 `cbor:"2,keyasint" json:"bytes"`
}

// Used returns the bytes of all owners.
func (u *StoreUsage) Used() int64 { return u.Files + u.Held + u.Jobs + u.Writes + u.Caches }

// Bounded reports whether an honest node could have sent the usage.
func (u *StoreUsage) Bounded() bool {
	sizes := []int64{u.Files, u.Held, u.Jobs, u.Writes, u.Caches, u.Free, u.Reserve}
	for _, j := range u.LargestJobs {
		sizes = append(sizes, j.Bytes)
	}
	isSize := func(n *int64) bool { return *n >= 0 && *n <= MaxBytes }
	return len(u.LargestJobs) <= MaxLargestJobs && all(sizes, isSize)
}
