package api

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Plan describes the job that a spec would create, and where its inputs are stored.
type Plan struct {
	Name   string         `json:"name"`
	Tasks  int            `json:"tasks"` // in all stages
	Bytes  int64          `json:"bytes"` // in all splits
	Copies int            `json:"copies"`
	Mode   protocol.Mode  `json:"mode"`
	Stages []PlannedStage `json:"stages"`
	Inputs []PlannedInput `json:"inputs"`
	// Held lists the live nodes that hold complete inputs, most bytes first.
	Held []Holding `json:"held"`
	// Unable explains why no live node can run one of the stages. It is normally empty.
	Unable string `json:"unable"`
	// Lacks says what the nodes in Unable lack.
	Lacks []protocol.Lack `json:"lacks,omitempty"`
}

// PlannedStage is a stage of a job. The mesh adds stages that merge and concatenate results.
type PlannedStage struct {
	Name       string               `json:"name"`
	Kind       protocol.StageKind   `json:"kind"`
	Tasks      int                  `json:"tasks"`
	Inputs     []int                `json:"inputs"` // indexes into Plan.Inputs
	Bytes      int64                `json:"bytes"`  // in its splits; 0 if it reads other stages
	From       []int                `json:"from"`   // the stages that it reads, as indexes into Plan.Stages
	Beside     []int                `json:"beside"` // the stages that each task reads whole
	Width      int                  `json:"width"`  // how many results each map task reads
	Steps      []string             `json:"steps"`  // short descriptions of its programs
	Partitions int                  `json:"partitions"`
	By         protocol.Partitioner `json:"by"` // empty for a hash of the key
	Combine    string               `json:"combine"`
}

// PlannedInput is an input of a job.
type PlannedInput struct {
	Name    string       `json:"name"` // as in the spec; each file of the shared tree is listed
	CID     protocol.CID `json:"cid"`
	Bytes   int64        `json:"bytes"`
	Files   int          `json:"files"`
	Holders []peer.ID    `json:"holders"` // the live nodes that hold all of it
}

// Holding is the part of a job's inputs that one node holds.
type Holding struct {
	Node   peer.ID `json:"node"`
	Inputs int     `json:"inputs"` // the number of complete inputs
	Bytes  int64   `json:"bytes"`  // their size
}
