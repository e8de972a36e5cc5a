package voting

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// putBeside writes x on a while another operation is under way there, and returns the number of its requests.
func (s *sim) putBeside(value string) (requests int, err error) {
	s.do(s.named("a"), func(r *run) {
		r.node.running.Add(1)
		defer r.node.running.Add(-1)
		before := s.sent
		err = put(r, "x", value)
		requests = s.sent - before
	})
	return requests, err
}

func TestABusyVoterWritesInOneRound(t *testing.T) {
	s := newMesh(t, "abc")
	for _, c := range []struct {
		pause  time.Duration
		rounds int
	}{{0, 1}, {contactTTL / 2, 1}, {contactTTL / 2, 1}, {contactTTL, 2}} {
		s.runFor(c.pause)
		if requests, err := s.putBeside(c.pause.String()); requests != 3*c.rounds || err != nil {
			t.Errorf("after %s, a write takes %d requests, %v; want %d rounds", c.pause, requests, err, c.rounds)
		}
	}
	s.expect(t, "c", "x", contactTTL.String())
}

func TestALoneWriteWithoutAQuorumHasNoEffect(t *testing.T) {
	s := newMesh(t, "abc")
	s.kill(s.named("b"))
	s.kill(s.named("c"))
	s.do(s.named("a"), func(r *run) {
		if err := put(r, "x", "2"); !errors.Is(err, protocol.ErrNoQuorum) {
			t.Errorf("the write ends with %v", err)
		}
	})
}

// TestAnUnflushedEntryIsNoParent guards against this: the voter loses the entry, and accepts a write with a lower stamp,
// which the entry's successor then replaces without having seen it.
func TestAnUnflushedEntryIsNoParent(t *testing.T) {
	s := newMesh(t, "abc")
	a := s.named("a")
	a.delay = time.Second
	s.named("b").run.spawn(func() { _ = put(s.named("b").run, "x", "2") })
	for len(a.disk.unflushed) == 0 {
		s.runFor(time.Millisecond)
	}

	epoch := a.run.voter.Known().Epoch
	if _, ok := a.run.voter.flushedRow(epoch, nameOf("x")); ok {
		t.Error("the voter offers an unflushed entry")
	}
	if _, ok := a.run.voter.flushedRow(epoch, nameOf("y")); !ok {
		t.Error("the voter withholds another name")
	}
}

func TestABusyVoterWritesAfterASweepElsewhere(t *testing.T) {
	s := newMesh(t, "abc")
	s.named("b").run.voter.sweep++
	s.do(s.named("a"), func(r *run) {
		r.node.running.Add(1)
		_, err := r.node.Change(context.Background(), nameOf("y"), func(current *protocol.Entry) (*protocol.Entry, error) {
			return &protocol.Entry{Value: []byte(valueOf(current) + "once")}, nil
		})
		if err != nil {
			t.Error(err)
		}
	})
	s.expect(t, "b", "y", "once")
}
