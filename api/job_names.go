package api

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// JobUse says what a caller will do with a job that it names. That decides when a name without a member
// may mean another member's job. It never does if the caller has a job of that name, even a removed one.
type JobUse string

// The uses of a job.
const (
	UseRead   JobUse = ""       // read it or take it over; another's only if no third member uses the name
	UseDepend JobUse = "depend" // make a job wait for it, or run its files; never another's
	UseEnd    JobUse = "end"    // cancel or remove it; never another's
	UseLoad   JobUse = "load"   // unpickle its record and results; like UseRead, if that member is trusted
	UseEnter  JobUse = "enter"  // connect to it or update it; never another's
)

// ResolvedJob is the job that a name or an ID means.
type ResolvedJob struct {
	Job protocol.CID `json:"job"`
	// Name and Submitter are empty for a whole ID, except with UseLoad.
	Name      string  `json:"name,omitempty"`
	Submitter peer.ID `json:"submitter,omitempty"`
	Person    string  `json:"person,omitempty"` // the submitter's owner, if it has one
	// Note tells the user which job was chosen, if that may be a surprise.
	Note string `json:"note,omitempty"`
	// Explicit reports that the caller gave MEMBER/NAME, an ID or the start of an ID.
	Explicit bool `json:"explicit"`
	// Ambiguous reports that a bare name has led to another member's job, so that UseEnd would fail.
	Ambiguous bool `json:"ambiguous"`
	// Trusted reports that the submitter has this node's owner, or a role with which it can already run code in
	// this node's Python programs. It is set only with UseLoad.
	Trusted bool `json:"trusted"`
}
