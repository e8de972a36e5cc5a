package placement

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// playRound drives a round on node "a" until it ends. A node gives its replies in order and repeats the last, where nil
// is silence. The offline nodes leave the view after a second.
func playRound(t *testing.T, c *CommitRound, nodes []peer.ID, replies map[peer.ID][]*effect.Reply, offline ...peer.ID) (requests int) {
	t.Helper()
	start := time.Unix(1e9, 0)
	for now := start; !c.Ended(); now = now.Add(25 * time.Millisecond) {
		if now.Sub(start) > 2*silenceTimeout {
			t.Fatal("the round does not end")
		}
		alive := nodes
		if now.Sub(start) >= time.Second {
			alive = lists.Without(nodes, offline...)
		}
		for todo := c.SetNodes(now, alive); len(todo) > 0; todo = todo[1:] {
			requests++
			ask, reply := todo[0].(effect.Ask), &effect.Reply{}
			if script := replies[ask.To]; len(script) > 0 {
				reply, replies[ask.To] = script[0], script[min(1, len(script)-1):]
			}
			if reply != nil {
				r := *reply
				r.Ask = ask
				todo = append(todo, c.Answered(now, r)...)
			}
		}
	}
	return requests
}

func TestCommitRound(t *testing.T) {
	type script = map[peer.ID][]*effect.Reply
	three, four := []peer.ID{"a", "b", "c"}, []peer.ID{"a", "b", "c", "d"}
	ok, gone, refused := &effect.Reply{}, &effect.Reply{Gone: "reset"}, &effect.Reply{Refused: "no"}
	full := &effect.Reply{Refused: "full", Full: true}
	for name, c := range map[string]struct {
		nodes     []peer.ID
		want      int
		replies   script
		offline   []peer.ID
		portables rendezvous.Portables
		holders   []peer.ID // nil if the round fails
		why       string
	}{
		"all reply":                  {nodes: three, want: 3, holders: three},
		"one is replaced":            {nodes: four, want: 3, replies: script{"b": {nil}}, holders: []peer.ID{"a", "c", "d"}},
		"one is asked again":         {nodes: three, want: 3, replies: script{"b": {gone, gone, ok}}, holders: three},
		"one is full":                {nodes: three, want: 3, replies: script{"b": {full}}, holders: []peer.ID{"a", "c"}},
		"one drains":                 {nodes: three, want: 3, replies: script{"b": {{Draining: true}}}, holders: []peer.ID{"a", "c"}},
		"one goes offline":           {nodes: three, want: 3, replies: script{"b": {gone}}, offline: []peer.ID{"b"}, holders: []peer.ID{"a", "c"}},
		"one refuses":                {nodes: three, want: 3, replies: script{"b": {refused}}, why: "only 2 of 3"},
		"a live one is silent":       {nodes: three, want: 3, replies: script{"b": {nil}}, why: whySilent},
		"a live one is out of reach": {nodes: three, want: 3, replies: script{"b": {gone}}, why: "only 2 of 3"},
		"a holder goes offline":      {nodes: three, want: 3, replies: script{"c": {nil}}, offline: []peer.ID{"b"}, why: "only 1 of 2"},
		"all are full":               {nodes: three[:1], want: 3, replies: script{"a": {full}}, why: "no node"},
		"the server comes first":     {nodes: three, want: 1, portables: rendezvous.Portables{"a": true, "b": true}, holders: []peer.ID{"c"}},
		"the server refuses": {
			nodes: three, want: 1, portables: rendezvous.Portables{"a": true, "b": true}, replies: script{"c": {refused}}, why: "no stationary node",
		},
		"the server is full": {
			nodes: three, want: 1, portables: rendezvous.Portables{"a": true, "b": true}, replies: script{"c": {full}}, holders: []peer.ID{"a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			round := NewCommitRound("job", c.want, "a", c.nodes)
			round.RankLast(c.portables)
			requests := playRound(t, round, c.nodes, c.replies, c.offline...)
			if why := round.Failed(); (why == "") != (c.why == "") || !strings.Contains(why, c.why) {
				t.Fatalf("failed with %q, want %q", why, c.why)
			}
			if holders := slices.Sorted(slices.Values(round.Holders())); c.why == "" && (!slices.Equal(holders, c.holders) || round.Copies() != len(holders)) {
				t.Errorf("%d copies on %q, want them on %q", round.Copies(), holders, c.holders)
			}
			if c.replies == nil && requests != c.want {
				t.Errorf("sent %d requests for %d copies", requests, c.want)
			}
		})
	}
}
