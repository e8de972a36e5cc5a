package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Owner identifies the party that a node acts for: a person, or else the node itself.
type Owner struct {
	Node   peer.ID
	Person string // empty if the node belongs to no person
}

// Same reports whether two nodes have the same owner. Names, rights and shares all follow from this rule.
func (o Owner) Same(other Owner) bool {
	return o.Node == other.Node || o.Person != "" && o.Person == other.Person
}

// Owner returns the owner of the job.
func (s *JobStatus) Owner() Owner { return Owner{s.Submitter, s.Person} }

// Owner returns the owner of the job.
func (j ResolvedJob) Owner() Owner { return Owner{j.Submitter, j.Person} }

// Owner returns the owner of the node.
func (s *Status) Owner() Owner { return Owner{s.ID, s.Person} }

// Owner returns the owner of the member.
func (p *Peer) Owner() Owner { return Owner{p.ID, p.Person} }

// Ownership says to which person a node belongs, or asks to belong.
type Ownership struct {
	Person string `json:"person,omitempty"`
	// AsksFor is the person that the node has asked for, if it has no owner.
	AsksFor string `json:"asks_for,omitempty"`
	// Conflict reports that records about the node or that person contradict each other, or are no longer valid.
	// Otherwise the node waits to be accepted.
	Conflict bool `json:"conflict,omitempty"`
}

// UsageReport says how long the mesh's nodes have worked, and for which owners.
type UsageReport struct {
	// Since is the start of the hour from which the report counts.
	Since time.Time  `json:"since"`
	Rows  []UsageRow `json:"rows"`
	// Missing lists the nodes that could not be asked, or that have lost a part of their record.
	Missing []MissingNode `json:"missing"`
	// SilentRegions lists the regions whose members may be neither in Rows nor in Missing.
	SilentRegions []string `json:"silent_regions"`
}

// UsageRow is what one node has run for one submitter.
type UsageRow struct {
	Person        string  `json:"person,omitempty"` // the submitter's present owner
	Submitter     peer.ID `json:"submitter"`
	SubmitterName string  `json:"submitter_name"`
	Node          peer.ID `json:"node"`
	NodeName      string  `json:"node_name"`
	// CPUHours and GPUHours count the slots and GPUs that were reserved, whether or not the programs kept them busy.
	CPUHours float64 `json:"cpu_hours"`
	GPUHours float64 `json:"gpu_hours"`
}

// MissingNode is a node that a report does not cover.
type MissingNode struct {
	ID     peer.ID `json:"id"`
	Name   string  `json:"name"`
	Reason string  `json:"reason"`
}
