package consensus

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Seal is a Machine that lets a majority of some nodes choose one final value. It is the second step of a move,
// for a caller that has its own epochs. Each of the nodes passes its requests to a [SealVote].
type Seal struct{ proposer *proposer }

// NewSeal returns a Seal that proposes a value. An earlier proposal may win instead.
func NewSeal(env Env, nodes []peer.ID, value []byte) *Seal {
	return &Seal{newProposer(env, First(env.Self, nodes), "", func(current *protocol.Entry) (*protocol.Entry, error) {
		if current != nil {
			return nil, errSealed
		}
		return &protocol.Entry{Value: value}, nil
	})}
}

// Tick starts the seal, and handles retries and timeouts.
func (s *Seal) Tick(now time.Time) []*Call { return s.proposer.tick(now) }

// Answered handles the response to a Call.
func (s *Seal) Answered(now time.Time, c *Call, r *Response) []*Call {
	return s.proposer.answered(now, c, r)
}

// Ended reports whether the seal has finished.
func (s *Seal) Ended() bool { return s.proposer.access.Ended() }

// Chosen returns the value that was chosen, or nil if the seal has failed.
func (s *Seal) Chosen() []byte {
	entry, _ := s.proposer.access.Result()
	if entry == nil {
		return nil
	}
	return entry.Value
}

// SealVote is one node's part in a Seal. The caller must have it on disk before it sends a response.
type SealVote struct {
	Ceiling int64  `cbor:"1,keyasint,omitempty"` // as in Record
	Entry   []byte `cbor:"2,keyasint,omitempty"`

	promised protocol.Stamp
}

// Serve returns the response to a request of a Seal.
func (v *SealVote) Serve(self, from peer.ID, q *Request) (*Response, error) {
	if q.Op != scheduler.AskPromise && q.Op != scheduler.AskAccept {
		return nil, fmt.Errorf("%.20q is not a step of a seal", q.Op)
	}
	a := Acceptor{Self: self, Record: &Record{Ceiling: v.Ceiling, Entry: v.Entry}, Promised: v.promised}
	response, err := a.serveVoter(q, from)
	*v = SealVote{Ceiling: a.Record.Ceiling, Entry: a.Record.Entry, promised: a.Promised}
	return response, err
}
