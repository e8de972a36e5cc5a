package consensus

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/scheduler"
)

// ErrDeleted reports that no majority of the register's replicas will ever vote again.
var ErrDeleted = fmt.Errorf("%w: the register has been deleted", api.ErrNotFound)

// Members addresses a locate to the mesh. The response is the one with the newest Config.
const Members peer.ID = ""

// Call is a request that a Machine wants sent.
type Call struct {
	To      peer.ID
	Request *Request

	ask scheduler.Ask // the request of an Access that it stands for
}

// Machine is an operation on a register. The caller starts it with Tick, and calls that regularly until
// it has ended. It must answer each Call once, with nil if the RPC failed or timed out.
type Machine interface {
	Tick(now time.Time) []*Call
	Answered(now time.Time, c *Call, r *Response) []*Call
	Ended() bool
}

// Env is what a machine needs to know of its node and its register.
type Env struct {
	Self  peer.ID
	Token string
	Clock func() time.Time // the time that the mesh agrees on, for ballots
	Rand  *rand.Rand
}

// responses holds the responses to a round by node. That of a failed call is nil.
type responses map[peer.ID]*Response

func (rs responses) count(match func(*Response) bool) (n int) {
	for _, r := range rs {
		if match(r) {
			n++
		}
	}
	return n
}

// newest returns the latest Config among c and the responses.
func (rs responses) newest(c Config) Config {
	for _, r := range rs {
		c = r.Newer(c) // an epoch has one Config, so the order does not matter
	}
	return c
}

// step continues a machine after a round.
type step func(now time.Time, rs responses) []*Call

// rounds is the common part of the machines that send one request to several nodes at a time, and
// wait for all of them.
type rounds struct {
	Env
	config Config // the newest known

	pending   map[*Call]bool
	responses responses
	next      step

	ended bool
	err   error
}

// Ended reports whether the machine has finished.
func (m *rounds) Ended() bool { return m.ended }

// Err returns why a machine that has ended has failed, or nil.
func (m *rounds) Err() error { return m.err }

// Config returns the newest epoch that the machine has found.
func (m *rounds) Config() Config { return m.config }

func (m *rounds) end(err error) []*Call {
	m.ended, m.err = true, err
	return nil
}

// ask begins a round about the newest epoch.
func (m *rounds) ask(now time.Time, nodes []peer.ID, q Request, next step) []*Call {
	q.Token = m.Token
	q.Config = new(m.config)
	m.pending, m.responses = map[*Call]bool{}, responses{}
	m.next = next
	if len(nodes) == 0 {
		return next(now, m.responses)
	}
	var calls []*Call
	for _, node := range nodes {
		call := &Call{To: node, Request: &q}
		m.pending[call] = true
		calls = append(calls, call)
	}
	return calls
}

// Answered handles the response to a Call.
func (m *rounds) Answered(now time.Time, c *Call, r *Response) []*Call {
	if m.ended || !m.pending[c] {
		return nil
	}
	delete(m.pending, c)
	m.responses[c.To] = r
	if len(m.pending) > 0 {
		return nil
	}
	return m.next(now, m.responses)
}

// askNewest sends an operation to the replicas of the newest epoch that it can find. It follows
// redirections, and asks all members if too few replicas respond.
func (m *rounds) askNewest(now time.Time, op scheduler.Question, next step) []*Call {
	return m.ask(now, m.config.Nodes(), Request{Op: op}, func(now time.Time, rs responses) []*Call {
		if m.advance(rs) {
			return m.askNewest(now, op, next)
		}
		if m.config.IsMajority(rs.count((*Response).votes)) || m.isDeleted(rs) {
			return next(now, rs)
		}
		return m.ask(now, []peer.ID{Members}, Request{Op: OpLocate}, func(now time.Time, found responses) []*Call {
			if m.advance(found) {
				return m.askNewest(now, op, next)
			}
			return next(now, rs)
		})
	})
}

// advance adopts the newest Config in the responses, and reports whether there was a newer one.
func (m *rounds) advance(rs responses) bool {
	before := m.config.Epoch
	m.config = rs.newest(m.config)
	return m.config.Epoch > before
}

func (m *rounds) isDeleted(rs responses) bool { return m.config.blocks(rs.count((*Response).missing)) }

// NoMajorityError reports that too few replicas of a register responded. It wraps api.ErrUnreachable.
type NoMajorityError struct {
	Replicas int
	Silent   []peer.ID // the replicas that did not respond, or cannot vote
}

func (e *NoMajorityError) Error() string {
	return fmt.Sprintf("%v: %d of %d replicas responded", api.ErrUnreachable, e.Replicas-len(e.Silent), e.Replicas)
}

func (e *NoMajorityError) Unwrap() error { return api.ErrUnreachable }

func (m *rounds) noMajority(rs responses) error {
	e := &NoMajorityError{Replicas: len(m.config.Replicas)}
	for _, node := range m.config.Nodes() {
		if !rs[node].votes() {
			e.Silent = append(e.Silent, node)
		}
	}
	return e
}
