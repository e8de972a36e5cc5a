package scheduler

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

// TestClockAgainstMinority checks that no minority can move an accurate clock, and that a wrong
// clock in the minority follows the others.
func TestClockAgainstMinority(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.IntRange(3, 30).Draw(t, "size")
		wrong := rapid.IntRange(1, (size-1)/2).Draw(t, "wrong")
		behind := time.Duration(0)
		if rapid.Bool().Draw(t, "own is wrong") {
			behind = time.Duration(rapid.Int64Range(int64(time.Minute), int64(1000*time.Hour)).Draw(t, "behind"))
			wrong--
		}
		c := NewClock()
		c.SetPeers(size - 1)
		for i, id := range effecttest.Peers(size - 1) {
			says := behind + time.Duration(rapid.Int64Range(-1e9, 1e9).Draw(t, "skew"))
			if i < wrong {
				says = time.Duration(rapid.Int64().Draw(t, "lie"))
			}
			c.Heard(noon, id, noon.Add(says))
		}
		if (c.Offset() - behind).Abs() > time.Second {
			t.Fatalf("%d others of %d are wrong: the offset is %s, should be about %s", wrong, size, c.Offset(), behind)
		}
	})
}

// TestClockNeedsMajority checks that a few reports do not form a majority of many peers.
func TestClockNeedsMajority(t *testing.T) {
	c := NewClock()
	c.SetPeers(9)
	for i, id := range effecttest.Peers(9) {
		notes := c.Heard(noon, id, noon.Add(time.Hour))
		if most := i+1 >= 6; most != (c.Offset() == time.Hour) || (len(notes) == 1) != (i+1 == 6) {
			t.Fatalf("%d of 9 peers are an hour ahead: offset %s, %d notes", i+1, c.Offset(), len(notes))
		}
	}
	if got := c.Now(noon); !got.Equal(noon.Add(time.Hour)) {
		t.Errorf("it is %s", got)
	}
}

// TestClockIsJudgedAgain checks that reports which agree with the local clock delay a correction only briefly.
func TestClockIsJudgedAgain(t *testing.T) {
	c, all := NewClock(), effecttest.Peers(5)
	c.SetPeers(9)
	for _, id := range all[1:] {
		c.Heard(noon, id, noon.Add(time.Hour))
	}
	c.SetPeers(5) // those four are now a majority

	later := noon.Add(agreedFor)
	c.Heard(later, all[0], later)
	if c.Offset() != time.Hour {
		t.Fatalf("4 of 5 peers are an hour ahead, but the offset is %s", c.Offset())
	}
	c.Heard(later, all[1], later)
	if c.Offset() != 0 {
		t.Errorf("half of the clocks agree again, but the offset is %s", c.Offset())
	}
}

// TestClockReadings checks that the readings are recent and sorted.
func TestClockReadings(t *testing.T) {
	c, all := NewClock(), effecttest.Peers(3)
	c.Heard(noon, all[0], noon.Add(time.Hour))
	later := noon.Add(readingTTL)
	c.Heard(later, all[1], later.Add(3*time.Second))
	c.Heard(later, all[2], later.Add(-time.Second))
	if got := c.Readings(later); !slices.Equal(got, []time.Duration{-time.Second, 3 * time.Second, time.Hour}) {
		t.Errorf("%v", got)
	}
	if got := c.Readings(later.Add(time.Second)); !slices.Equal(got, []time.Duration{-time.Second, 3 * time.Second}) {
		t.Errorf("an expired reading counts: %v", got)
	}
}

func TestLifeOf(t *testing.T) {
	m := &protocol.Manifest{RunUntil: noon, KeepUntil: noon.Add(time.Hour)}
	for _, c := range []struct {
		at   time.Duration
		want Life
	}{
		{0, Running}, {1, Kept}, {time.Hour, Kept}, {time.Hour + 1, Expired}, {time.Hour + forgetAfter, Expired}, {time.Hour + forgetAfter + 1, Forgotten},
	} {
		if got := LifeOf(m, noon.Add(c.at)); got != c.want {
			t.Errorf("%s after its deadline, the phase is %d, want %d", c.at, got, c.want)
		}
	}
}

// TestRelease checks which holders of a result must be confirmed before its inputs are dropped.
func TestRelease(t *testing.T) {
	ids := effecttest.Peers(4)
	for _, c := range []struct {
		name  string
		kind  protocol.FactKind // "" while the job runs
		holds []bool            // for the live nodes; the last node is offline
		away  Member
		may   bool
	}{
		{"going on", "", []bool{true, true, true}, Member{Left: true}, false},
		{"final and held", protocol.Final, []bool{true, true, true}, Member{Left: true}, true},
		{"final, copies lost since", protocol.Final, []bool{true, true, false}, Member{Left: true}, false},
		{"a member is only away", protocol.Final, []bool{true, true}, Member{Seen: noon.Add(-time.Hour)}, false},
		{"a member is long gone", protocol.Final, []bool{true, true}, Member{Seen: noon.Add(-25 * time.Hour)}, true},
		{"failed, and may still run", protocol.Failed, []bool{true, true, true}, Member{Left: true}, false},
		{"cancelled", protocol.Cancelled, []bool{false}, Member{Left: true}, true},
	} {
		m := simManifest(1, 0, false)
		m.RunUntil, m.KeepUntil = noon.Add(time.Hour), noon.Add(2*time.Hour)
		p := NewPlan(someRoot, m)
		if c.kind != "" {
			f := protocol.Fact{Job: someRoot, Kind: c.kind, Root: someRoot}
			p.AddFact(protocol.Signed{Body: protocol.Encode(f)}, &f)
		}
		c.away.ID = ids[3]
		members := []Member{c.away}
		for i := range c.holds {
			members = append(members, Member{ID: ids[i], Alive: true})
		}
		r := NewRelease(noon, noon, p, nil, []protocol.CID{someRoot}, members)
		effecttest.Play(r, noon, func(a Ask, _ time.Time) (Reply, time.Duration) {
			for i, id := range ids[:len(c.holds)] {
				if a.To == id {
					return effecttest.HeldReply(a, 1, c.holds[i]), time.Millisecond
				}
			}
			return Reply{}, 0
		})
		if may := r.Failed() == ""; !r.Ended() || may != c.may {
			t.Errorf("%s: may drop its inputs: %v (%s)", c.name, may, r.Failed())
		}
	}
}
