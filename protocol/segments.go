package protocol

import (
	"errors"
	"slices"
)

// Content is either whole on each of its holders, or spread. The pieces of spread content are its
// segments, and singly all its blocks that have links. Each piece ranks the nodes by its own CID.

// Segment is a document that links to a run of consecutive leaves. A node that holds its DAG holds
// those leaves, so a segment is placed, verified and repaired like any other content.
type Segment struct {
	Leaves []CID `cbor:"segment"`
	Size   int64 `cbor:"size"` // of all leaves, in bytes
}

// SegmentLease is one reason for a node to keep a piece of spread content.
type SegmentLease struct {
	// Owner is the root of the content, the job that reads it, or the random ID of a write in progress.
	Owner  CID `cbor:"1,keyasint"`
	Copies int `cbor:"2,keyasint"` // the number of nodes that should have this lease
	// Until is the Unix time at which the lease ends. Zero means that it lasts while Owner is pinned.
	Until int64 `cbor:"3,keyasint,omitempty"`
	// Stays means that a pinned piece remains on its holders, whatever their rank. A node of an earlier release
	// ignores it and moves the piece, which costs only the transfer.
	Stays bool `cbor:"4,keyasint,omitempty"`
}

// Pinned reports whether the lease lasts for as long as its owner is pinned.
func (l SegmentLease) Pinned() bool { return l.Until == 0 }

// Bounded reports whether an honest node could have sent the lease.
func (l SegmentLease) Bounded() bool {
	return l.Owner.Defined() && inRange(l.Copies, 1, MaxCopies) && l.Until >= 0
}

// maxSegmentLeases limits the leases in one request.
const maxSegmentLeases = 4

func leasesBounded(leases []SegmentLease) bool {
	return len(leases) <= maxSegmentLeases && all(leases, (*SegmentLease).Bounded)
}

// StoreSpace describes a node's block store, in bytes.
type StoreSpace struct {
	// Capacity weights the node's share of the segments. It is constant while the node runs.
	Capacity int64 `cbor:"1,keyasint"`
	Free     int64 `cbor:"2,keyasint"`
	// Spare is the part of Free that segments may take. The rest lets the node go on running tasks.
	Spare int64 `cbor:"3,keyasint"`
	// Reserve is the part of Free that background copies do not take. Earlier releases omit it.
	Reserve int64 `cbor:"4,keyasint,omitempty"`
	// Disk is equal for the stores of one file system, which fail together. It is 0 if that is unknown.
	Disk uint64 `cbor:"5,keyasint,omitempty"`
}

func (s *StoreSpace) bounded() bool {
	if s == nil {
		return true
	}
	return min(s.Capacity, s.Free, s.Spare, s.Reserve) >= 0 && max(s.Capacity, s.Free, s.Spare, s.Reserve) <= MaxBytes
}

// StoredInput is an input of a job that is kept where it is, apart from the job's other data.
type StoredInput struct {
	_      struct{} `cbor:",toarray"`
	Root   CID
	Copies int // that the job verifies before it is committed
	Spread bool
}

// Bundle returns the roots of the closure that are placed together, each as a whole DAG. If the job
// has stored inputs, it leaves out those and the split tables, which link to them.
func (m *Manifest) Bundle() []CID {
	apart := map[CID]bool{}
	for _, in := range m.Stored {
		apart[in.Root] = true
	}
	for _, table := range m.ShallowTables() {
		apart[table] = true
	}
	return slices.DeleteFunc(m.Closure(), func(c CID) bool { return apart[c] })
}

// SharedFiles returns the roots that every worker needs whole before it starts the first stage's command: the file
// set and the content. The list is empty unless that stage begins with a command that is not resident.
func (m *Manifest) SharedFiles() []CID {
	steps := m.Stages[0].Steps
	if len(steps) == 0 || steps[0].Kind != Exec || steps[0].Resident {
		return nil
	}
	roots := slices.Clone(m.Content)
	for _, f := range steps[0].Files {
		if f.Name == FileSetName {
			roots = append(roots, f.CID)
		}
	}
	return roots
}

// ShallowTables returns the split tables that are placed without the files that they link to.
func (m *Manifest) ShallowTables() (tables []CID) {
	for _, s := range m.Stages {
		if len(m.Stored) > 0 && s.Splits.Defined() && !slices.Contains(tables, s.Splits) {
			tables = append(tables, s.Splits)
		}
	}
	return tables
}

func (m *Manifest) checkStored() error {
	valid := func(in *StoredInput) bool { return in.Root.Defined() && in.Copies >= 1 && in.Copies <= MaxCopies }
	if len(m.Stored) > MaxInputs || !all(m.Stored, valid) {
		return errors.New("its stored inputs are malformed")
	}
	return nil
}
