package consensus

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// reserveMicros is how far a record's ceiling exceeds the ballot that raised it.
const reserveMicros = 5_000_000

var errNeedsEpochs = errors.New("the register's replicas have changed: update meshnode on the calling node")

// Sender is the node that a request comes from, and its roles.
type Sender struct {
	ID            peer.ID
	Works, Stores bool
}

// Acceptor serves one request to a node's record. If Changed is true afterward, the caller must have
// Record on disk, or have removed it if it is nil, before it responds or remembers Promised.
type Acceptor struct {
	Self     peer.ID
	Now      time.Time
	NewSeat  uint64         // random and not 0; for a record that a reserve creates
	Record   *Record        // nil if the node has none
	Promised protocol.Stamp // zero after a restart
	Changed  bool
}

// Serve returns the response to a request.
func (a *Acceptor) Serve(from Sender, q *Request) (*Response, error) {
	isMove := q.Op == OpReserve || q.Op == OpInstall || q.Op == OpRetire
	mayMove := from.Stores || from.Works
	switch {
	case isMove && (q.Config == nil || !mayMove):
		return nil, fmt.Errorf("node %s may not move a register", from.ID)
	case q.Op == OpCreate:
		if a.Record == nil {
			a.replace(&Record{Config: First(from.ID, nil)})
		}
		return &Response{}, nil
	case q.Op == OpReserve:
		if a.Record == nil {
			a.replace(&Record{Config: *q.Config, Role: Idle, Seat: a.NewSeat})
		}
		return &Response{Seat: a.Record.Seat}, nil
	case a.Record == nil:
		return &Response{Missing: true}, nil
	case q.Op == OpLocate:
		if a.Record.Config.Epoch == 0 {
			return &Response{}, nil
		}
		return a.moved(), nil
	case q.Op == OpForget && from.ID == a.Self:
		a.replace(nil)
		return &Response{}, nil
	case q.Op == OpRetire:
		if q.Config.Epoch > a.Record.Config.Epoch {
			a.replace(&Record{Config: *q.Config, Role: Idle, Seat: a.Record.Seat})
		}
		return &Response{}, nil
	case q.Config != nil:
		return a.serveEpoch(from, q, *q.Config)
	case !a.Record.untouched():
		// The sender would overwrite a seal, and would take Missing for a deletion.
		return nil, errNeedsEpochs
	}
	if err := a.admit(from); err != nil {
		return nil, err
	}
	a.learnReplicas(q.Replicas)
	return a.serveVoter(q, from.ID)
}

// serveEpoch serves a request to a replica of the epoch c.
func (a *Acceptor) serveEpoch(from Sender, q *Request, c Config) (*Response, error) {
	r := a.Record
	seated := slices.Contains(c.Replicas, Replica{a.Self, r.Seat})
	current := r.Config.Epoch == c.Epoch
	installed := current && r.Role == Voter
	switch {
	case r.Config.Epoch > c.Epoch:
		return a.moved(), nil
	case !seated, current && r.Role == Tombstone:
		return &Response{Missing: true}, nil
	case q.Op == OpInstall:
		if !installed {
			a.install(c, q)
		}
		return &Response{}, nil
	case !installed && q.Op != OpDelete:
		return &Response{Verdict: Behind}, nil
	}
	refusal := a.admit(from)
	if refusal == nil && c.Epoch == 0 {
		a.learnReplicas(c.Nodes())
	}
	sealed := installed && r.Next() != nil
	switch {
	case q.Op == OpStatus && !sealed:
		return &Response{}, nil
	case q.Op == OpStatus, q.Op == OpDelete && sealed: // the seal may be chosen, so the deletion must follow it
		return &Response{Verdict: Sealed}, nil
	case refusal != nil:
		return nil, refusal
	case q.Op == OpDelete && c.Epoch > 0:
		a.replace(&Record{Config: c, Role: Tombstone, Seat: r.Seat, DeletedAt: a.Now})
		return &Response{}, nil
	}
	return a.serveVoter(q, from.ID)
}

// admit fails unless the sender may read and write the value.
func (a *Acceptor) admit(from Sender) error {
	isReplica := from.Stores && a.Record.Config.Has(from.ID)
	if from.Works || from.ID == a.Record.Config.Creator || isReplica {
		return nil
	}
	return fmt.Errorf("node %s did not create the register, and lacks the role work", from.ID)
}

// learnReplicas completes the Config of epoch 0, which is unknown when the record is created.
func (a *Acceptor) learnReplicas(nodes []peer.ID) {
	if len(a.Record.Config.Replicas) == 0 && len(nodes) > 0 {
		a.Record.Config = First(a.Record.Config.Creator, nodes)
		a.Changed = true
	}
}

func (a *Acceptor) moved() *Response { return &Response{Verdict: Moved, Config: &a.Record.Config} }

func (a *Acceptor) replace(r *Record) { a.Record, a.Promised, a.Changed = r, protocol.Stamp{}, true }

// install begins to vote. The entry is the epoch's base, or one that another replica has accepted
// since. Either is safe to accept, because this record has promised nothing in the epoch.
func (a *Acceptor) install(c Config, q *Request) {
	r := &Record{Config: c, Seat: a.Record.Seat, Entry: q.Entry, Value: q.Value}
	if entry := readEntry(q.Entry); entry != nil {
		r.Ceiling = entry.Stamp.At + 1
	}
	a.replace(r)
}

// serveVoter is the Paxos acceptor.
func (a *Acceptor) serveVoter(q *Request, proposer peer.ID) (*Response, error) {
	r := a.Record
	if a.Promised.IsZero() {
		a.Promised = protocol.Stamp{At: r.Ceiling, By: a.Self}
	}
	ballot := protocol.Stamp{At: q.Ballot, By: proposer}
	order := ballot.Compare(a.Promised)
	switch q.Op {
	case OpDelete: // epoch 0 needs no tombstone, because the ID leads to its replicas
		a.replace(nil)
		return &Response{}, nil
	case scheduler.AskAccept:
		if order >= 0 {
			r.Entry, r.Value = q.Entry, q.Value
			r.Ceiling = ballot.At + reserveMicros
			a.Promised, a.Changed = ballot, true
		}
		return &Response{Promised: new(a.Promised)}, nil
	case scheduler.AskPromise:
		if order > 0 {
			a.promise(ballot)
		}
	case scheduler.AskLook:
	default:
		return nil, fmt.Errorf("%.20q is not an operation on a register", q.Op)
	}
	response := &Response{Promised: new(a.Promised), Entry: r.Entry}
	if q.Op == scheduler.AskPromise && order == 0 {
		response.Promised.At++ // a refusal, because a second access with this ballot could write another value
	}
	if contentOf(readEntry(r.Entry)) != q.Omit {
		response.Value = r.Value
	}
	return response, nil
}

func (a *Acceptor) promise(ballot protocol.Stamp) {
	a.Promised = ballot
	if ballot.At >= a.Record.Ceiling {
		a.Record.Ceiling = ballot.At + reserveMicros
		a.Changed = true
	}
}
