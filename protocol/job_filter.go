package protocol

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// MinPartialID is the length of the ID suffix that top and the web page show. A shorter text could match
// an ID by chance.
const MinPartialID = 8

// maxFilterNames covers both readings of MEMBER/NAME.
const maxFilterNames = 2

// Phases is a set of the coarse states by which nodes filter their jobs.
type Phases uint8

// A job is in exactly one phase.
const (
	PhaseOpen      Phases = 1 << iota
	PhaseSucceeded        // final without a failure
	PhaseFlawed           // final with failed commands or items
	PhaseFailed
	PhaseCancelled
)

// PhaseOf returns the phase of a job with a state and a number of failed commands.
func PhaseOf(state State, failed int) Phases {
	switch {
	case !state.Ended():
		return PhaseOpen
	case state == StateCancelled:
		return PhaseCancelled
	case state == StateFailed:
		return PhaseFailed
	case failed > 0:
		return PhaseFlawed
	}
	return PhaseSucceeded
}

// JobBrief is the part of a job's state by which lists are filtered and ordered.
type JobBrief struct {
	Job       CID
	Name      string
	Submitter peer.ID
	RetryOf   CID
	Started   time.Time
	Finished  time.Time
	Phase     Phases
	Removed   bool
}

// Brief returns what a filter needs to know of the job.
func (s *JobState) Brief() JobBrief {
	return JobBrief{
		Job: s.Job, Name: s.Name, Submitter: s.Submitter, RetryOf: s.RetryOf,
		Started: s.Started, Finished: s.Finished, Phase: PhaseOf(s.State, s.Unwell), Removed: s.Removal != nil,
	}
}

// JobCursor is a position in a list of jobs. Unlike an offset, it stays valid when jobs leave the list.
type JobCursor struct {
	Started int64 `cbor:"1,keyasint"` // Unix microseconds
	Job     CID   `cbor:"2,keyasint"`
}

// Cursor returns the job's position. It rounds as the encoding does, so that both ends of an RPC agree.
func (b JobBrief) Cursor() JobCursor {
	return JobCursor{Started: b.Started.Round(time.Microsecond).UnixMicro(), Job: b.Job}
}

// Compare orders positions from the newest job to the oldest.
func (c JobCursor) Compare(other JobCursor) int {
	if c.Started != other.Started {
		return cmp.Compare(other.Started, c.Started)
	}
	return cmp.Compare(c.Job, other.Job)
}

// JobFilter selects the jobs that meet all of its conditions. The zero value selects all.
type JobFilter struct {
	Phases    Phases  `cbor:"1,keyasint,omitempty"`
	Submitter peer.ID `cbor:"2,keyasint,omitempty"`
	// Since leaves out the jobs that ended before it.
	Since   time.Time `cbor:"3,keyasint,omitzero"`
	RetryOf CID       `cbor:"4,keyasint,omitzero"`
	// Names and IDPart are one condition: a job has one of the names, or its ID starts or ends with IDPart.
	// An end counts only from MinPartialID characters.
	Names  []string `cbor:"5,keyasint,omitempty"`
	IDPart string   `cbor:"6,keyasint,omitempty"`
	// PerName lets a node list only so many of the newest ended jobs of each submitter for each of Names, and
	// so many for IDPart. Removed jobs do not count. Matches ignores it.
	PerName int `cbor:"7,keyasint,omitempty"`
	// Dissent is sorted, and inverts the filter: it selects those of these jobs that fail the other conditions.
	// With it, a caller learns that a node which listed a job as open has missed its end.
	Dissent []CID `cbor:"8,keyasint,omitempty"`
	// Submitters is like Submitter for the machines of a person.
	Submitters []peer.ID `cbor:"9,keyasint,omitempty"`
	// SkipBacklog lets a node leave out the small jobs without secrets that wait on its disk, such as durable calls
	// behind others. Matches ignores it.
	SkipBacklog bool `cbor:"10,keyasint,omitempty"`
	// NamePrefix selects the jobs whose names begin with it. Nodes of earlier releases ignore it.
	NamePrefix string `cbor:"11,keyasint,omitempty"`
}

func (f *JobFilter) bounded() bool {
	if len(f.Names) > maxFilterNames || f.PerName < 0 || len(f.Submitters) > MaxStay {
		return false
	}
	return len(f.Dissent) <= MaxJobsListed && slices.IsSorted(f.Dissent)
}

// Matches reports whether the filter selects a job.
func (f *JobFilter) Matches(b *JobBrief) bool {
	if len(f.Dissent) == 0 {
		return f.isMetBy(b)
	}
	_, isAsked := slices.BinarySearch(f.Dissent, b.Job)
	return isAsked && !f.isMetBy(b)
}

func (f *JobFilter) isMetBy(b *JobBrief) bool {
	switch {
	case f.Phases != 0 && f.Phases&b.Phase == 0:
		return false
	case f.Submitter != "" && f.Submitter != b.Submitter:
		return false
	case len(f.Submitters) > 0 && !slices.Contains(f.Submitters, b.Submitter):
		return false
	case f.RetryOf.Defined() && f.RetryOf != b.RetryOf:
		return false
	case !strings.HasPrefix(b.Name, f.NamePrefix):
		return false
	case b.Phase != PhaseOpen && b.Finished.Before(f.Since) && b.Started.Before(f.Since):
		return false
	case slices.Contains(f.Names, b.Name):
		return true
	case f.IDPart == "":
		return len(f.Names) == 0
	}

	id := b.Job.String()
	isEnd := len(f.IDPart) >= MinPartialID && strings.HasSuffix(id, f.IDPart)
	return isEnd || strings.HasPrefix(id, f.IDPart)
}
