package protocol

import "github.com/libp2p/go-libp2p/core/peer"

// Obstacle classifies why a member does not run a task now. It is empty if nothing is in the way. A reader treats a
// value that it does not know as ObstacleUnable.
type Obstacle string

// The obstacles.
const (
	ObstacleBusy    Obstacle = "busy"    // it is full or paused, or has declined for now
	ObstacleOffline Obstacle = "offline" // it could run the task, but is absent or about to leave
	ObstacleRegion  Obstacle = "region"  // it is in another region, and the task must stay in its own
	ObstacleSealed  Obstacle = "sealed"  // it cannot decrypt the job's secrets or variables
	ObstacleUnable  Obstacle = "unable"  // it does not meet the task's needs
	ObstacleUnknown Obstacle = "unknown" // it has not reported its capabilities
)

// Passes reports whether the member can run the task now, or once it has room and is online.
func (o Obstacle) Passes() bool { return o == "" || o == ObstacleBusy || o == ObstacleOffline }

// Candidate says whether a member runs a task, and why not.
type Candidate struct {
	Node     peer.ID  `cbor:"1,keyasint" json:"node"`
	Obstacle Obstacle `cbor:"2,keyasint" json:"obstacle"`
	Reason   string   `cbor:"3,keyasint" json:"reason"` // for people, as in "it is paused"
}

// MaxDeclined bounds the nodes of a Stall.
const MaxDeclined = 512

// Stall is what only its active coordinator knows about a job's next task. It is part of the answer
// to explain, and not of a status, because a status is polled and listed far more often.
type Stall struct {
	Stage int `cbor:"1,keyasint"`
	// Declined lists the nodes that meet the task's needs, and are known not to start it now.
	Declined []Candidate `cbor:"2,keyasint,omitempty"`
}

func (s *Stall) bounded() bool {
	if s == nil {
		return true
	}
	return s.Stage >= 0 && len(s.Declined) <= MaxDeclined && all(s.Declined, (*Candidate).bounded)
}

func (c *Candidate) bounded() bool { return len(c.Obstacle) <= MaxName && len(c.Reason) <= MaxName }
