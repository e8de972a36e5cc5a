package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

func TestIntermediatesAreCopiedWhereThatIsCheaper(t *testing.T) {
	for _, tt := range []struct {
		size   int64
		took   time.Duration
		copies int
	}{
		{0, 0, 2},
		{100, time.Millisecond, 2},
		{16 << 20, 400 * time.Millisecond, 1}, // a sort, which runs at disk speed
		{16 << 20, 10 * time.Second, 2},
		{1 << 20, 50 * time.Millisecond, 1},
		{1 << 20, time.Second, 2},
		{1 << 40, time.Hour, 1},
	} {
		if got := IntermediateCopies(tt.size, tt.took); got != tt.copies {
			t.Errorf("%d bytes that took %v: %d copies, not %d", tt.size, tt.took, got, tt.copies)
		}
	}
}

func TestCommitDelayFollowsTheCopy(t *testing.T) {
	for _, c := range []struct {
		bytes int64
		rate  float64
		want  time.Duration
	}{
		{1e6, 0, 0},
		{100e6, 0, 10 * time.Second},
		{1e9, 0, 40 * time.Second},
		{100e6, 2.5e6, 160 * time.Second},
		{protocol.MaxBytes, 1, 10 * time.Minute},
	} {
		if got := CommitDelay(c.bytes, []Node{{Rate: c.rate}}); got != c.want {
			t.Errorf("%d bytes at %g: got %s, want %s", c.bytes, c.rate, got, c.want)
		}
	}
}

// TestSettlementChoosesTheWorkersTargets settles parts whose workers' copies have not arrived yet.
func TestSettlementChoosesTheWorkersTargets(t *testing.T) {
	const size = 32 << 20
	ids, m := effecttest.Peers(8), simManifest(24, 0, false)
	var parts []protocol.CID
	holders, turns := map[protocol.CID][]peer.ID{}, map[protocol.CID]int{}
	for i := range 24 {
		part := protocol.NewCID(protocol.CodecRaw, []byte{byte(i)})
		parts = append(parts, part)
		holders[part] = []peer.ID{ids[i%8]}
		turns[part] = turnOf(protocol.Key{Index: i}, size)
	}

	s := NewSettlement("job", parts, []protocol.CID{"links"}, m.Copies, ids, ids)
	s.TakeTurns(turns)
	received := map[peer.ID]int{}
	effecttest.Play(s, time.Unix(1e9, 0), func(a Ask, _ time.Time) (Reply, time.Duration) {
		r := Reply{Ask: a, Boot: 1}
		for _, c := range slices.Concat(a.Roots, a.Blocks) {
			if a.Question == AskHold {
				holders[c] = append(holders[c], a.To)
			}
			r.Held = append(r.Held, slices.Contains(holders[c], a.To))
		}
		return r, time.Millisecond
	})
	if !s.Ended() || s.Failed() != "" {
		t.Fatalf("the settlement has not succeeded: %s", s.Failed())
	}

	for i, part := range parts {
		copies := CopiesOf("job", m, protocol.Key{Index: i}, size, time.Second)
		want := slices.Sorted(slices.Values(copies.Targets(ids[i%8], ids)[:copies.Count]))
		if got := slices.Sorted(slices.Values(holders[part][1:])); !slices.Equal(got, want) {
			t.Errorf("part %d was copied to %v, and its worker asks %v", i, got, want)
		}
		for _, id := range want {
			received[id]++
		}
	}
	for id, n := range received {
		if n > len(parts)/2 {
			t.Errorf("node %s receives %d of %d parts", id, n, len(parts))
		}
	}
}

func TestLargeCopiesAreHedgedLate(t *testing.T) {
	now, ids := time.Unix(1e9, 0), effecttest.Peers(2)
	for size, wait := range map[int64]time.Duration{0: 300 * time.Millisecond, 32 << 20: 4 * time.Second, 1 << 50: 10 * time.Second} {
		h := NewHedge(1, ids, 0)
		h.SetCopySize(size)
		h.Tick(now)
		h.Alive(PresumedSign(now, 0), ids[0])
		if early, due := h.Tick(now.Add(wait-1)), h.Tick(now.Add(wait)); len(early) != 0 || len(due) != 1 {
			t.Errorf("%d bytes: asked %v before %s, and %v then", size, early, wait, due)
		}
	}
}
