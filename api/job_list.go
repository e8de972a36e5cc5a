package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// JobQuery selects the jobs that meet all of its conditions. The zero value selects all.
type JobQuery struct {
	Name      string
	Submitter peer.ID
	// Person selects the jobs of all machines of that person, including removed ones.
	Person string
	// RetryOf selects the jobs that retry the given one directly.
	RetryOf protocol.CID
	// States are the words of meshnode job ls --state, of which a job must have one.
	States []string
	// Since leaves out the jobs that ended before it.
	Since time.Time
	// Limit keeps only so many of the newest selected jobs. With AllOpen, older ones stay if they have not ended.
	Limit   int
	AllOpen bool
	// SkipBacklog leaves out the durable calls that wait on disk, unless they are among the newest Limit jobs. There may be
	// a million of them.
	SkipBacklog bool
	// CheckActors shows the job of a durable actor as waiting if its state is unavailable. The check takes time.
	CheckActors bool
	// DescribeCalls sets JobStatus.Call in the first thousand durable calls. That takes time too.
	DescribeCalls bool
}

// JobList is a list of jobs, with the number of places that may hold others.
type JobList struct {
	Jobs []JobStatus `json:"jobs"` // newest first
	// Offline and Silent count the members of this region that were not asked because they are offline,
	// and those that did not answer in time.
	Offline int `json:"offline"`
	Silent  int `json:"silent"`
	// SilentRegions counts the other regions that did not answer.
	SilentRegions int `json:"silent_regions"`
	// MissingBefore is zero if the list is whole: every live storing node has answered, and the offline ones cannot
	// hold all copies of a job. Otherwise, the list may lack jobs that started before this time.
	MissingBefore time.Time `json:"missing_before,omitzero"`
	// Older estimates the number of jobs that the limit has left out.
	Older int `json:"older,omitempty"`
	// Backlog estimates how many of those are waiting calls; see JobQuery.SkipBacklog. It is too low in a region with
	// more nodes than copies.
	Backlog int `json:"backlog,omitempty"`
	// Cut means that a node has more jobs than one list can cover.
	Cut bool `json:"cut,omitempty"`
	// Filtered means that the whole JobQuery was applied. Otherwise, the client of 0.6.0 applies it again.
	Filtered bool `json:"filtered,omitempty"`
}
