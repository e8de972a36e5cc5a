package consensus

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// withValue returns a simulation without faults, whose register holds "state" on the first three nodes.
func withValue(t *testing.T, seed uint64) *sim {
	s := newSim(t, seed, 7, 3)
	s.finish(s.nodes[0], NewSwap(s.env(s.nodes[0]), s.first, "", "v1", []byte("state")))
	s.runFor(time.Second)
	return s
}

// expect reads the register from a node that knows only its ID.
func (s *sim) expect(want string, wantErr error) {
	s.t.Helper()
	n := s.nodes[len(s.nodes)-1]
	read := NewRead(s.env(n), s.first)
	s.finish(n, read)
	if _, got, err := read.Result(); string(got) != want || !errors.Is(err, wantErr) || s.violation != "" {
		s.t.Fatalf("read %q, %v; want %q, %v. %s", got, err, want, wantErr, s.violation)
	}
}

func (s *sim) maintain(n *simNode) {
	if u := s.upkeep(n, s.view()); u != nil {
		s.finish(n, u)
	}
}

// The mover dies for good at each of its requests. Each other replica must then be able to go on alone.
func TestAnyReplicaCompletesAnInterruptedMove(t *testing.T) {
	const requests = 16 // more than a move sends
	for i := range 2 * requests {
		t.Run(fmt.Sprintf("request %d, replica %d", i/2, 1+i%2), func(t *testing.T) {
			s := withValue(t, uint64(i))
			mover, served := s.nodes[0], 0
			mover.standing = Leaving
			s.intercept = func(from, _ *simNode, _ *Request) bool {
				if from != mover {
					return true
				}
				if served++; served > i/2 {
					s.kill(mover)
				}
				return !mover.down
			}
			s.maintain(mover)
			s.kill(mover)
			s.maintain(s.nodes[1+i%2])
			if c := s.newest(); c.Epoch != 1 || c.Has(mover.id) || len(c.Replicas) != 3 {
				t.Fatalf("the register is in %+v", c)
			}
			s.kill(s.nodes[1+i%2]) // the newcomer must vote
			s.expect("state", nil)
		})
	}
}

func TestAStaleReplicaNeitherServesNorResurrects(t *testing.T) {
	s := withValue(t, 0)
	stale := s.nodes[0]
	s.kill(stale)
	stale.standing = Overdue
	s.nodes[1].standing, s.nodes[2].standing, s.nodes[6].standing = Leaving, Leaving, Leaving
	s.maintain(s.nodes[1])
	s.finish(s.nodes[3], NewSwap(s.env(s.nodes[3]), s.first, "v1", "v2", []byte("later")))
	s.kill(s.nodes[1])
	s.kill(s.nodes[2])
	s.expect("later", nil) // no first replica is left to ask

	file := stale.file
	stale.down, stale.side, s.nodes[6].side = false, 1, 1
	s.maintain(stale)
	s.expect("", api.ErrUnreachable)
	stale.side, s.nodes[6].side = 0, 0
	s.expect("later", nil)
	s.maintain(stale)
	if r := stale.record(); r.Role != Idle || r.Value != nil {
		t.Errorf("the stale replica keeps %+v", r)
	}

	s.finish(s.nodes[3], NewDeletion(s.env(s.nodes[3]), s.first))
	stale.file = file
	s.expect("", ErrDeleted)
	s.maintain(stale)
	if stale.file != nil {
		t.Errorf("the stale replica keeps %+v after the deletion", stale.record())
	}
	s.expect("", ErrDeleted)
}

// A mover that stalls after the seal still has the value when the register is deleted and collected.
func TestALateInstallDoesNotResurrect(t *testing.T) {
	s := withValue(t, 0)
	s.nodes[0].standing, s.nodes[1].standing, s.nodes[2].standing = Leaving, Leaving, Leaving
	var replay []func()
	s.intercept = func(from, to *simNode, q *Request) bool {
		if q.Op == OpReserve || q.Op == OpInstall {
			replay = append(replay, func() { s.serve(from, to, q) })
		}
		return true
	}
	s.maintain(s.nodes[0])
	for _, n := range s.nodes {
		n.file = nil
	}
	for _, deliver := range replay {
		deliver()
	}
	s.first = s.newest()
	s.expect("", ErrDeleted)
}

// releasedRecord is the file of release 38942461.
type releasedRecord struct {
	Creator  peer.ID   `cbor:"1,keyasint"`
	Ceiling  int64     `cbor:"2,keyasint"`
	Entry    []byte    `cbor:"3,keyasint"`
	Value    []byte    `cbor:"4,keyasint"`
	Replicas []peer.ID `cbor:"5,keyasint,omitempty"`
}

func TestAReleaseWithoutEpochsIsShutOutByTheSeal(t *testing.T) {
	s := withValue(t, 0)
	for _, n := range s.nodes[:3] {
		var old releasedRecord
		if err := protocol.DecodeMessageInto(n.file, &old); err != nil || !slices.Equal(protocol.Encode(old), n.file) {
			t.Fatalf("the release reads an untouched record as %+v, %v", old, err)
		}
	}
	s.nodes[0].standing = Leaving
	s.intercept = func(_, to *simNode, q *Request) bool {
		isSafe := q.Config.Epoch == 0 && successor(readEntry(q.Entry)) == nil && q.Op != OpReserve
		if !isSafe && q.RPC() != EpochCall {
			t.Errorf("the release would serve %+v", q)
		}
		return q.Op != OpInstall || to == s.nodes[1]
	}
	s.maintain(s.nodes[0])
	for i, n := range s.nodes {
		if n.file == nil {
			continue
		}
		if protocol.DecodeMessageInto(n.file, &releasedRecord{}) == nil {
			t.Errorf("the release can read the record of node %d", i)
		}
		for _, op := range []scheduler.Question{scheduler.AskLook, scheduler.AskPromise, scheduler.AskAccept, OpDelete} {
			if r := s.serve(s.nodes[6], n, &Request{Op: op, Token: token, Ballot: 1 << 62}); r != nil {
				t.Errorf("node %d answers the release's %s with %+v", i, op, r)
			}
		}
	}
}

func TestPlan(t *testing.T) {
	ids := map[rune]peer.ID{}
	for _, name := range "abcd" {
		ids[name] = peer.ID("\x00\x01" + string(name))
	}
	nodes := func(names string) (out []peer.ID) {
		for _, name := range names {
			out = append(out, ids[name])
		}
		return out
	}
	for name, c := range map[string]struct {
		replicas, storing, leaving, overdue, silent, damaged string
		size                                                 int
		want                                                 string
		wantErr                                              error
	}{
		"healthy":                    {replicas: "abc", storing: "abcd"},
		"within the grace period":    {replicas: "abc", storing: "bcd", silent: "a"},
		"overdue":                    {replicas: "abc", storing: "bcd", silent: "a", overdue: "a", want: "bcd"},
		"overdue but responding":     {replicas: "abc", storing: "bcd", overdue: "a"},
		"overdue without a spare":    {replicas: "abc", storing: "bc", silent: "a", overdue: "a"},
		"damaged":                    {replicas: "abc", storing: "bcd", damaged: "a", want: "bcd"},
		"leaving":                    {replicas: "abc", storing: "bcd", leaving: "a", want: "bcd"},
		"leaving without a spare":    {replicas: "abc", storing: "bc", leaving: "a", want: "bc"},
		"leaving no live majority":   {replicas: "abc", storing: "c", leaving: "a", silent: "b", wantErr: ErrNoSuccessor},
		"leaving as the last node":   {replicas: "a", leaving: "a", wantErr: ErrNoSuccessor},
		"growing back":               {replicas: "bc", size: 3, storing: "bcd", want: "bcd"},
		"not growing beyond its own": {replicas: "a", storing: "abcd"},
	} {
		config := First(ids['a'], nodes(c.replicas))
		config.Size = max(config.Size, c.size)
		v := View{Standings: map[peer.ID]Standing{}, Storing: nodes(c.storing)}
		status := responses{}
		for _, id := range config.Nodes() {
			status[id] = &Response{}
		}
		for _, id := range nodes(c.leaving) {
			v.Standings[id] = Leaving
		}
		for _, id := range nodes(c.overdue) {
			v.Standings[id] = Overdue
		}
		for _, id := range nodes(c.silent) {
			status[id] = nil
		}
		for _, id := range nodes(c.damaged) {
			status[id] = &Response{Verdict: Damaged}
		}
		p, err := v.plan(token, config, status)
		var got []peer.ID
		if p != nil {
			got = append(Config{Replicas: p.keep}.Nodes(), p.add...)
		}
		if !slices.Equal(got, nodes(c.want)) || !errors.Is(err, c.wantErr) {
			t.Errorf("%s: got %q, %v; want %q, %v", name, got, err, c.want, c.wantErr)
		}
	}
}

func FuzzRecord(f *testing.F) {
	id := peer.ID("\x00\x01a")
	c := First(id, []peer.ID{id})
	f.Add((&Record{Config: c, Ceiling: 7, Value: []byte("state")}).Encode())
	f.Add((&Record{Config: c, Role: Tombstone, Seat: 3, DeletedAt: time.Unix(1e9, 0)}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := DecodeRecord(data)
		if err != nil || r.Config.Creator == "" || !r.Config.bounded() || slices.Contains(r.Config.Nodes(), "") {
			return
		}
		again, err := DecodeRecord(r.Encode())
		if err != nil || again.Role != r.Role || again.Config.Epoch != r.Config.Epoch || !reflect.DeepEqual(again.Value, r.Value) {
			t.Errorf("%+v is read back as %+v, %v", r, again, err)
		}
	})
}
