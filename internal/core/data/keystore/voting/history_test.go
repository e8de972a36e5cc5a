package voting

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

var (
	keys        = []string{"x", "y"}
	errMismatch = errors.New("the key has another value")
)

func nameOf(key string) protocol.EntryName {
	return protocol.EntryName{Space: protocol.SpaceValues, Key: key}
}

// valueOf returns "" for a key that does not exist.
func valueOf(e *protocol.Entry) string {
	if e == nil {
		return ""
	}
	return string(e.Value)
}

// step is an operation in a history. A read is a swap that has failed.
type step struct {
	key        string
	isBlind    bool
	old, value string
	writes     bool // false if the operation has only seen old
	isInDoubt  bool
}

func put(r *run, key, value string) error {
	_, err := r.node.Change(context.Background(), nameOf(key), func(*protocol.Entry) (*protocol.Entry, error) {
		return &protocol.Entry{Value: []byte(value), Deleted: value == ""}, nil
	})
	return err
}

// history records what the clients of a simulation were told.
type history struct {
	*sim
	initial    map[string]string
	operations []*porcupine.Operation
	clock      int64
	isOver     bool
}

func (h *history) begin(s *step) *porcupine.Operation {
	h.clock++
	o := &porcupine.Operation{Input: s, Call: h.clock, Return: math.MaxInt64}
	h.operations = append(h.operations, o)
	return o
}

func (h *history) end(o *porcupine.Operation, err error) {
	if errors.Is(err, protocol.ErrUnconfirmed) {
		return
	}
	h.clock++
	o.Return = h.clock
	o.Input.(*step).isInDoubt = false
	if err != nil {
		o.Input = nil
	}
}

// write puts, deletes or swaps a key. It returns the value that the key then had, as far as it knows.
func (h *history) write(r *run, key, expected string) string {
	s := &step{key: key, old: expected, value: strconv.Itoa(len(h.operations)), writes: true, isInDoubt: true}
	s.isBlind = h.rnd.IntN(4) == 0
	if h.rnd.IntN(12) == 0 {
		s.value = ""
	}
	o := h.begin(s)
	entry, err := r.node.Change(context.Background(), nameOf(key), func(current *protocol.Entry) (*protocol.Entry, error) {
		if !s.isBlind && valueOf(current) != expected {
			return nil, errMismatch
		}
		return &protocol.Entry{Value: []byte(s.value), Deleted: s.value == ""}, nil
	})
	if errors.Is(err, errMismatch) {
		s.old, s.writes, err = valueOf(entry), false, nil
	}
	h.end(o, err)
	return valueOf(entry)
}

func (h *history) read(r *run, key string) error {
	s := &step{key: key, isInDoubt: true}
	o := h.begin(s)
	entry, err := r.node.Read(context.Background(), nameOf(key))
	s.old = valueOf(entry)
	h.end(o, err)
	return err
}

func (h *history) list(r *run) {
	var reads []*porcupine.Operation
	for _, key := range keys {
		reads = append(reads, h.begin(&step{key: key, isInDoubt: true}))
	}
	all, err := r.node.List(context.Background(), nameOf(""))
	for _, entry := range all {
		reads[slices.Index(keys, entry.Key)].Input.(*step).old = valueOf(entry)
	}
	for _, o := range reads {
		h.end(o, err)
	}
}

// startClients gives a node a writer and a reader. All clients act at about the same times, so that they collide.
func (h *history) startClients(r *run) {
	client := func(act func(key string)) {
		r.spawn(func() {
			for !h.isOver {
				r.Sleep(context.Background(), h.now.Truncate(time.Second).Add(time.Second).Sub(h.now)+h.upTo(40*time.Millisecond))
				for h.rnd.IntN(2+len(h.nodes)/2) == 0 {
					act(keys[h.rnd.IntN(4)/3])
				}
			}
		})
	}
	last := map[string]string{}
	client(func(key string) {
		if value := h.write(r, key, last[key]); value != last[key] {
			last[key] = h.write(r, key, value)
		}
	})
	client(func(key string) {
		if h.rnd.IntN(3) == 0 {
			h.list(r)
		} else {
			_ = h.read(r, key)
		}
	})
}

// check returns an error unless the history of each key is linearizable.
func (h *history) check() error {
	wasSeen := map[string]bool{"": true}
	for _, o := range h.operations {
		if s, ok := o.Input.(*step); ok {
			wasSeen[s.old] = true
		}
	}
	for _, key := range keys {
		var operations []porcupine.Operation
		for _, o := range h.operations {
			// A write in doubt whose value nobody has seen explains nothing, and would only slow the search.
			s, ok := o.Input.(*step)
			if ok && s.key == key && (!s.isInDoubt || s.writes && wasSeen[s.value]) {
				operations = append(operations, *o)
			}
		}
		model := porcupine.Model{
			Init: func() any { return h.initial[key] },
			Step: func(state, input, _ any) (bool, any) {
				s := input.(*step)
				matches := state == s.old
				if s.writes && (s.isBlind || matches) {
					return true, s.value
				}
				return matches || s.isInDoubt, state
			},
		}
		if !porcupine.CheckOperations(model, operations) {
			if replay.Single() {
				for _, o := range operations {
					fmt.Printf("%d to %d: %+v\n", o.Call, o.Return, o.Input)
				}
			}
			return fmt.Errorf("the history of %s is not linearizable", key)
		}
	}
	return nil
}

// isDispensable reports whether another node has flushed a copy that is as new as a node's. Otherwise its loss would
// lose writes by definition.
func (h *history) isDispensable(n *simNode) bool {
	own := n.disk.standing(n.disk.image).Copy
	if n.run != nil {
		own = n.run.voter.Standing().Copy
	}
	return slices.ContainsFunc(h.nodes, func(other *simNode) bool {
		theirs := other.disk.standing(other.disk.flushed).Copy
		isIntact := theirs.has(Seat{Node: other.id, Store: other.disk.seat})
		return other != n && !other.removed && !other.portable && isIntact && !own.IsAfter(theirs)
	})
}

// faults returns all that can happen to a node.
func (h *history) faults(backups map[*simNode]image) []func(*simNode) {
	restartSoon := func(n *simNode) {
		h.after(h.upTo(time.Duration(1+h.rnd.IntN(8))*time.Second), func() { h.restart(n) })
	}
	cutFor := func(d time.Duration, from, to *simNode) {
		h.cut[[2]*simNode{from, to}] = from != to
		h.after(d, func() {
			delete(h.cut, [2]*simNode{from, to})
			h.changed()
		})
	}
	return []func(*simNode){
		func(n *simNode) { h.kill(n); restartSoon(n) },
		func(n *simNode) { h.losePower(n); restartSoon(n) },
		func(*simNode) { // a blackout
			for _, n := range h.nodes {
				h.losePower(n)
				restartSoon(n)
			}
		},
		func(n *simNode) { // a clean stop
			if r := n.run; r != nil {
				stop := func() { h.kill(n); restartSoon(n) }
				r.spawn(func() { _ = r.node.Resign(context.Background()); r.after(0, stop) })
				r.after(3*time.Second, stop)
			}
		},
		func(n *simNode) { h.freeze(n, h.upTo(8*time.Second)) },
		func(n *simNode) { cutFor(h.upTo(8*time.Second), n, h.nodes[h.rnd.IntN(len(h.nodes))]); h.changed() },
		func(*simNode) { // a partition
			sides, d := h.rnd.Uint(), h.upTo(10*time.Second)
			for i, from := range h.nodes {
				for j, to := range h.nodes {
					if sides>>i&1 != sides>>j&1 {
						cutFor(d, from, to)
					}
				}
			}
			h.changed()
		},
		func(n *simNode) { n.skew = h.upTo(48*time.Hour) - 24*time.Hour },
		func(n *simNode) {
			n.disk.isFull = true
			h.after(h.upTo(8*time.Second), func() { n.disk.isFull = false })
		},
		func(n *simNode) {
			n.delay = h.upTo(4 * time.Second)
			h.after(h.upTo(8*time.Second), func() { n.delay = 0 })
		},
		func(n *simNode) { // a backup, or its restoration
			backup, exists := backups[n]
			if !exists || !h.isDispensable(n) {
				backups[n] = n.disk.image.clone()
				return
			}
			h.kill(n)
			n.disk = newDisk(backup, h.rnd.Uint64())
			restartSoon(n)
		},
		func(n *simNode) {
			if h.isDispensable(n) && h.rnd.IntN(2) == 0 {
				n.removed = true
				h.kill(n)
				h.changed()
			}
		},
	}
}

func (h *history) restart(n *simNode) {
	if n.run == nil && !n.removed {
		h.start(n)
		h.startClients(n.run)
	}
}

// upgrade gives the stationary nodes the entries of an earlier release, of which the latest must count.
func (h *history) upgrade(s *sim) {
	latest := map[string]int64{}
	for _, n := range s.nodes {
		n.legacy = rowMap{}
		for _, key := range keys {
			at := s.now.UnixMicro() - s.rnd.Int64N(1e12)
			if n.portable || s.rnd.IntN(3) == 0 {
				continue
			}
			e := &protocol.Entry{EntryName: nameOf(key), Value: []byte("old " + n.name), Stamp: protocol.Stamp{At: at, By: n.id}}
			n.legacy[e.EntryName] = protocol.Row{Name: e.EntryName, Signed: protocol.Signed{Body: protocol.Encode(e)}}
			if at > latest[key] {
				latest[key], h.initial[key] = at, valueOf(e)
			}
		}
	}
}

func playHistory(seed uint64) error {
	h := &history{initial: map[string]string{}}
	names := []string{"a", "ab", "abc", "abcd", "abcde", "abcdef", "abcdefg", "ab", "abc", "abC", "aBC"}[seed%11]
	h.sim = newSim(seed, names, func(s *sim) {
		if s.rnd.IntN(3) == 0 {
			h.upgrade(s)
		}
	})
	defer h.close()
	h.faultRate = []float64{0, 0.002, 0.02}[h.rnd.IntN(3)]
	for _, n := range h.nodes {
		h.startClients(n.run)
	}

	// Each run lacks some kinds of faults, so that the others meet more often.
	faults := h.faults(map[*simNode]image{})
	h.rnd.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	faults = faults[:2+h.rnd.IntN(len(faults)-1)]
	for range 16 {
		h.runFor(h.upTo(5 * time.Second))
		if h.rnd.IntN(2) == 0 { // while the clients are busy
			h.runFor(h.now.Truncate(time.Second).Add(time.Second).Sub(h.now) + h.upTo(80*time.Millisecond))
		}
		faults[h.rnd.IntN(len(faults))](h.nodes[h.rnd.IntN(len(h.nodes))])
	}
	h.runFor(10 * time.Second)

	h.isOver, h.faultRate = true, 0
	h.runFor(2 * penaltyBackoff.Max)
	return errors.Join(h.checkRecovery(), h.violation, h.check())
}

// checkRecovery checks that all is well some time after the last fault.
func (h *history) checkRecovery() (err error) {
	sent := h.sent
	h.runFor(10 * time.Minute)
	if h.sent > sent {
		return fmt.Errorf("the idle nodes have sent %d requests", h.sent-sent)
	}
	for _, n := range h.nodes {
		if n.removed {
			continue
		}
		voters, eligible := n.run.voter.Known().Nodes(), n.run.view.eligible()
		if len(voters) != min(MaxVoters, len(eligible)) || len(union(voters, eligible)) != len(eligible) {
			return fmt.Errorf("%s ends with the voters %q, of %q", n.name, h.namesOf(voters), h.namesOf(eligible))
		}
		h.do(n, func(r *run) { err = errors.Join(err, h.read(r, keys[0]), h.read(r, keys[1])) })
	}
	return err
}

// TestHistoriesAreLinearizable plays five histories for each of -seeds.
func TestHistoriesAreLinearizable(t *testing.T) {
	replay.Each(t, 5*replay.Seeds(), playHistory)
}
