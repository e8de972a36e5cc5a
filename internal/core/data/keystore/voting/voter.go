package voting

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// Disk stores a node's State and its copy of the keys. Package storage implements and documents it.
type Disk interface {
	Rows
	// Seat changes whenever the disk may have lost a flushed write.
	Seat() (uint64, error)
	State() ([]byte, error)
	Get(protocol.EntryName) (protocol.Row, error)
	Write(state []byte, rows []protocol.Row) error
	Sync() error
	IsFull() bool
}

// VoterConfig holds the dependencies of a Voter. Every field is required.
type VoterConfig struct {
	ID    peer.ID
	Boot  uint64 // random, and not 0
	Scope string // see State
	// IsAlone means that the mesh has no other member, so that the keys may follow the node to another region.
	IsAlone bool
	Disk    Disk
	// Legacy holds the keys that this node has among its entries. Upgraded means that an earlier release has used them.
	Legacy   Rows
	Upgraded bool
	// Wake is called when Node.Upkeep has work, and Changed when a row or the epoch has changed. They must not block.
	Wake, Changed func()
}

// Voter is a node's copy of the keys, and its part in the votes. Every member has one, whether or not it votes now.
// It sends nothing, and is safe for concurrent use.
type Voter struct {
	cfg  VoterConfig
	disk Disk

	mu        sync.Mutex
	standing  Standing
	unsaved   bool   // the disk lacks a change of the State
	written   uint64 // counts the writes to the disk
	flushed   uint64 // how many of them are flushed
	flushedAt Mark   // the end of the log after those
	log       changeLog
	sweep     uint64 // see Response.Sweep
	sweptAt   Mark

	isSuspicious bool // a node has sent OpCheck
	invitation   invitation
}

// OpenVoter loads a node's State.
func OpenVoter(cfg VoterConfig) (*Voter, error) {
	seat, err := cfg.Disk.Seat()
	if err != nil {
		return nil, fmt.Errorf("identifying the store of keys: %w", err)
	}
	state := State{Scope: cfg.Scope, Upgraded: cfg.Upgraded, Legacy: cfg.Upgraded}
	stored, err := cfg.Disk.State()
	if stored != nil {
		state = State{}
		err = protocol.Decode(stored, &state)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the state of the voter: %w", err)
	}
	state.Boots++

	v := &Voter{cfg: cfg, disk: cfg.Disk, unsaved: true, sweep: cfg.Boot}
	v.standing = Standing{State: state, Self: Seat{Node: cfg.ID, Store: seat + state.Moves}}
	if state.Scope != cfg.Scope {
		if err := v.changeScope(); err != nil {
			return nil, err
		}
	}
	v.log.end.Log = cfg.Boot
	if err := v.Flush(); err != nil && !errors.Is(err, disk.ErrFull) {
		return nil, fmt.Errorf("saving the state of the voter: %w", err)
	}
	return v, nil
}

// Standing returns the node's standing, except for Full.
func (v *Voter) Standing() *Standing {
	v.mu.Lock()
	defer v.mu.Unlock()
	return new(v.standing)
}

// Known returns the newest epoch that the node has heard of, or nil.
func (v *Voter) Known() *Config {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.standing.Known
}

// Learn takes note of a storing member's newest epoch, which may be nil.
func (v *Voter) Learn(c *Config) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.standing.learn(c) {
		v.unsaved = true
		v.cfg.Wake()
		v.cfg.Changed()
	}
}

// update changes a part of the standing that is not stored.
func (v *Voter) update(change func(*Standing)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	change(&v.standing)
}

func (v *Voter) markLegacy() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.standing.Legacy = true
	v.unsaved = true
}

// Flush returns when everything that the Voter has responded so far is on disk. A response must not be sent before.
func (v *Voter) Flush() error {
	v.mu.Lock()
	var err error
	if v.unsaved {
		err = v.write(v.standing.State, nil)
	}
	written, flushed, end := v.written, v.flushed, v.log.end
	v.mu.Unlock()
	if err != nil || written == flushed {
		return err
	}

	if err := v.disk.Sync(); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if written > v.flushed {
		v.flushed, v.flushedAt = written, end
	}
	return nil
}

// write replaces the State and some rows, or nothing. The caller holds the lock.
func (v *Voter) write(state State, rows []protocol.Row) error {
	if err := v.disk.Write(protocol.Encode(state), rows); err != nil {
		return err
	}
	v.standing.State = state
	v.unsaved = false
	v.written++
	for _, row := range rows {
		v.log.add(row.Name)
	}
	if len(rows) > 0 {
		v.cfg.Changed()
	}
	return nil
}

// Serve returns the response to a request. The caller must have verified the row in it, and the role of the sender.
func (v *Voter) Serve(from peer.ID, q *Request) (*Response, error) {
	if q.Op == OpLegacy { // it needs no lock, because the fence has ended all changes
		if v.Standing().Fence != q.Epoch {
			return &Response{Verdict: Conflict}, nil
		}
		return servePage(v.cfg.Legacy, q)
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	verdict := v.standing.verdict(q.Epoch)
	switch q.Op {
	case OpStatus:
		return v.describe(verdict), nil
	case OpCheck:
		v.isSuspicious = true
		v.cfg.Wake()
		return &Response{}, nil
	case OpInvite:
		return v.describe(v.invite(from, q.Epoch)), nil
	case OpFence:
		return v.describe(v.fence(q.Epoch)), nil
	}

	if verdict != Done {
		return &Response{Verdict: verdict}, nil
	}
	switch q.Op {
	case OpLook:
		row, err := v.disk.Get(q.Name)
		return &Response{Rows: []protocol.Row{row}, Sweep: v.sweep}, err
	case OpStore:
		verdict, err := v.store(from, q)
		return &Response{Verdict: verdict}, err
	case OpPage:
		return servePage(v.disk, q)
	case OpChanges:
		return v.serveChanges(q)
	case OpSeal:
		v.unsaved = true
		vote, err := v.standing.Seal.Serve(v.cfg.ID, from, q.Seal)
		return &Response{Seal: vote}, err
	}
	return nil, fmt.Errorf("%d is not an operation on keys", q.Op)
}

func (v *Voter) describe(verdict Verdict) *Response {
	standing := v.standing
	standing.Full = v.disk.IsFull()
	return &Response{Verdict: verdict, Standing: &standing}
}

func (v *Voter) fence(founding Epoch) Verdict {
	s := &v.standing
	if founding.Compare(s.Fence) <= 0 || founding.Compare(s.Known.epoch()) <= 0 {
		return Conflict
	}
	s.Fence = founding
	v.unsaved = true
	v.cfg.Wake()
	v.cfg.Changed()
	return Done
}

// store is the rule that orders the writes to a name; see operation.
func (v *Voter) store(from peer.ID, q *Request) (Verdict, error) {
	entry, err := q.Row.Entry()
	if err != nil {
		return 0, err
	}
	var parent protocol.Stamp
	if q.Parent != nil {
		parent = *q.Parent
	}
	isRepair := entry.Stamp == parent
	isSuccessor := entry.Stamp.By == from && entry.Stamp.Compare(parent) > 0
	if !isRepair && !isSuccessor {
		return 0, errors.New("the entry does not follow its parent")
	}

	row, err := v.disk.Get(q.Row.Name)
	if err != nil || row.Equal(*q.Row) {
		return Done, err
	}
	current, err := row.Entry()
	if err != nil {
		return 0, err
	}
	mayHaveExpired := current == nil && !slices.Contains(q.Sweeps, v.sweep)
	if mayHaveExpired || stampOf(current).Compare(parent) > 0 {
		return Conflict, nil
	}

	state := v.standing.State
	state.Written = Write{Epoch: q.Epoch, At: entry.Stamp.At}
	err = v.write(state, []protocol.Row{*q.Row})
	if errors.Is(err, disk.ErrFull) {
		return Full, nil
	}
	return Done, err
}

// stampOf returns the zero Stamp for a nil entry.
func stampOf(e *protocol.Entry) protocol.Stamp {
	if e == nil {
		return protocol.Stamp{}
	}
	return e.Stamp
}
