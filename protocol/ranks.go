package protocol

import (
	"errors"
	"fmt"
)

// Automatic labels of the nodes that can run a rank, and of those that can also give it a private network.
const (
	LabelRanks       = "meshnode/ranks"
	LabelRankNetwork = "meshnode/rank-network"
)

// MaxRanks limits the nodes of one script.
const MaxRanks = 128

// Ranks makes each script of a job run on several nodes at once. To the job protocol, it stays one task.
type Ranks struct {
	Nodes int `cbor:"1,keyasint" json:"nodes"`
	// HostNetwork gives the ranks their machines' addresses instead of a private network.
	HostNetwork bool `cbor:"2,keyasint,omitempty" json:"host_network,omitempty"`
	// FirstOnly runs the script only on the first rank, which starts the processes of the others.
	FirstOnly bool `cbor:"3,keyasint,omitempty" json:"first_only,omitempty"`
}

func (m *Manifest) checkRanks() error {
	switch {
	case m.Ranks == Ranks{}:
		return nil
	case !inRange(m.Ranks.Nodes, 1, MaxRanks):
		return fmt.Errorf("a script may run on 1 to %d nodes, not %d", MaxRanks, m.Ranks.Nodes)
	case !m.Policy.Script || m.Policy.Once:
		return errors.New("only a script that may start again can run on several nodes")
	}
	return nil
}
