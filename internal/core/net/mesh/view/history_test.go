package view

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// TestHistory checks the history of a member that comes and goes.
func TestHistory(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	var p history
	for i, step := range []struct {
		state           string
		since, turned   int
		suspected, died int
	}{
		{StateAlive, 0, 0, 0, 0},
		{StateAlive, 0, 0, 0, 0},
		{StateSuspect, 2, 2, 1, 0},
		{StateDead, 3, 2, 1, 1}, // it has been offline since it was suspected
		{StateDead, 3, 2, 1, 1},
		{StateAlive, 5, 5, 1, 1},
		{StateDead, 6, 6, 1, 2},
		{StateLeft, 7, 6, 1, 2},
		{StateAlive, 8, 8, 1, 2},
	} {
		p.observe(step.state, at(i))
		want := history{step.state, at(step.since), at(step.turned), step.suspected, step.died}
		if p != want {
			t.Fatalf("step %d: %+v, not %+v", i, p, want)
		}
	}
}

// TestViewRecordsHistory checks that every kind of state change reaches the history.
func TestViewRecordsHistory(t *testing.T) {
	ids := []peer.ID{"self", "other"}
	v := New(ids[0], func(peer.ID) bool { return true })
	now := time.Now()
	v.MarkUp(ids[0], Meta{}, now)
	v.MarkUp(ids[1], Meta{Boot: 1}, now)
	other := func() Member {
		for _, m := range v.Members() {
			if m.ID == ids[1] {
				return m
			}
		}
		t.Fatal("the view lost the other member")
		return Member{}
	}
	born := other().Turned
	if born.IsZero() || !other().Since.Equal(born) {
		t.Fatalf("alive, turned %s, since %s", born, other().Since)
	}
	v.MarkUnreachable(ids[1])
	gone := other().Turned
	v.MarkDown(ids[1], now)
	m := other()
	if m.State != StateDead || !m.Turned.Equal(gone) || m.Since.Before(gone) || m.Suspected != 1 || m.Died != 1 {
		t.Fatalf("dead after suspicion: %+v", m)
	}
	v.MarkUp(ids[1], Meta{Boot: 1}, now)
	if m := other(); m.Turned.Before(gone) || m.Suspected != 1 || m.Died != 1 || m.State != StateAlive {
		t.Fatalf("alive again: %+v", m)
	}
}
