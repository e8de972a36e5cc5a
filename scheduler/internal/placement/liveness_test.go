package placement

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

// viewed is a placement that is told the live nodes on each tick.
type viewed struct {
	*Placement
	alive func(since time.Duration) []peer.ID
}

func (v viewed) Tick(now time.Time) []effect.Effect { return v.SetNodes(now, v.alive(now.Sub(noon))) }

// TestOnlyMembershipLowersTarget has one of three nodes misbehave while the second one takes five
// seconds for its copy.
func TestOnlyMembershipLowersTarget(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		silentFor, unreachableFor time.Duration
		offline                   [2]time.Duration // from, until
		copies, want              int
		within                    time.Duration
	}{
		"slow":                {silentFor: 20 * time.Second, copies: 3, want: 3, within: 21 * time.Second},
		"briefly unreachable": {unreachableFor: 8 * time.Second, copies: 3, want: 3, within: 16 * time.Second},
		"briefly offline":     {silentFor: time.Second, offline: [2]time.Duration{0, 2 * time.Second}, copies: 3, want: 3, within: 6 * time.Second},
		"frozen":              {silentFor: never, offline: [2]time.Duration{time.Second, never}, copies: 2, want: 2, within: 6 * time.Second},
		"crashed":             {unreachableFor: never, offline: [2]time.Duration{time.Second, never}, copies: 2, want: 2, within: 6 * time.Second},
		"online but silent":   {silentFor: never, want: 3, within: silenceTimeout + time.Second},
		"online but cut off":  {unreachableFor: never, want: 3, within: silenceTimeout + time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			ids := effecttest.Peers(3)
			p := NewPlacement("key", []protocol.CID{someRoot}, 3, ids, ids)
			holders := ids[:1:1]
			took := effecttest.Play(viewed{p, func(since time.Duration) []peer.ID {
				if since >= c.offline[0] && since < c.offline[1] {
					return ids[:2]
				}
				return ids
			}}, noon, func(a effect.Ask, now time.Time) (effect.Reply, time.Duration) {
				since, delay := now.Sub(noon), time.Millisecond
				switch {
				case a.To == ids[2] && since < c.unreachableFor:
					return effect.Reply{Ask: a, Gone: "connection reset"}, delay
				case a.To == ids[2]:
					delay = max(delay, c.silentFor-since)
				case a.Question == effect.AskHold:
					delay = 5 * time.Second
				}
				if a.Question == effect.AskHold {
					holders = append(holders, a.To)
				}
				return effecttest.HeldReply(a, 1, slices.Contains(holders, a.To)), delay
			})
			if r := p.Result(); !p.Ended() || r.Copies != c.copies || r.Want != c.want || took > c.within {
				t.Errorf("after %s: %+v", took, r)
			}
		})
	}
}
