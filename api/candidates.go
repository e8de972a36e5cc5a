package api

import "github.com/meshnode/meshnode/protocol"

// CandidateQuery describes a command or a script, in order to ask which members can run it.
type CandidateQuery struct {
	Require protocol.Require `json:"require"`
	Ranks   protocol.Ranks   `json:"ranks,omitzero"`
	// OwnRegion leaves out the members of other regions, so that the answer waits for no other node.
	OwnRegion bool `json:"own_region,omitempty"`
}

// Candidates answers a CandidateQuery for every member.
type Candidates struct {
	Members []PeerCandidate `json:"members"`
	Silent  []string        `json:"silent"` // the regions that did not respond
}

// PeerCandidate is like protocol.Candidate, and also describes the member. For one that is offline, the kinds,
// slots and memory are what it last offered.
type PeerCandidate struct {
	Peer     Peer              `json:"peer"`
	Obstacle protocol.Obstacle `json:"obstacle"`
	Reason   string            `json:"reason"`
}
