package jobkey

import (
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestWhoMayHaveAKey(t *testing.T) {
	_, public, _ := crypto.GenerateEd25519Key(nil)
	required, _ := peer.IDFromPublicKey(public)
	now := time.Now()
	for name, c := range map[string]struct {
		edit func(*scheduler.Node, *protocol.Manifest)
		want error
	}{
		"a worker":           {func(*scheduler.Node, *protocol.Manifest) {}, nil},
		"a draining worker":  {func(n *scheduler.Node, _ *protocol.Manifest) { n.Draining = true }, nil},
		"no role":            {func(n *scheduler.Node, _ *protocol.Manifest) { n.NoWork = true }, errUnfit},
		"no commands":        {func(n *scheduler.Node, _ *protocol.Manifest) { n.Has.Kinds = nil }, errUnfit},
		"no label":           {func(_ *scheduler.Node, m *protocol.Manifest) { m.Require.Labels = []string{"gpu"} }, errUnfit},
		"another ID":         {func(n *scheduler.Node, _ *protocol.Manifest) { n.ID = "other" }, errUnfit},
		"the ID as its name": {func(n *scheduler.Node, _ *protocol.Manifest) { n.ID, n.Has.Name = "other", required.String() }, errUnfit},
		"secrets":            {func(_ *scheduler.Node, m *protocol.Manifest) { m.Secrets.Follows = false }, errUnfit},
		"an expired job":     {func(_ *scheduler.Node, m *protocol.Manifest) { m.RunUntil = now.Add(-time.Second) }, errEnded},
	} {
		program := protocol.Program{Kind: protocol.Exec}
		m := &protocol.Manifest{
			Stages:   []protocol.Stage{{Steps: []protocol.Program{program}}, {Combine: &program}},
			Require:  protocol.Require{Nodes: []string{required.String()}},
			Secrets:  &protocol.Secrets{Recipients: []peer.ID{"first"}, Follows: true},
			RunUntil: now,
		}
		n := scheduler.Node{ID: required, Has: protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Exec}, Labels: protocol.CurrentLevel.Labels()}}
		c.edit(&n, m)
		if got := checkCaller(n, m, now); !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestWhenANodeIsAsked(t *testing.T) {
	now := time.Now()
	has := entry{}.after(now, 1, &obtainResponse{HasKey: true})
	lacks := entry{}.after(now, 1, &obtainResponse{})
	failedTwice := lacks.after(now, 1, nil).after(now, 1, nil)
	for name, c := range map[string]struct {
		entry           entry
		boot            uint64
		after           time.Duration
		hasHolder, want bool
	}{
		"it may be the last holder":   {boot: 1, want: true},
		"it has the key":              {entry: has, boot: 1, after: time.Hour, hasHolder: true},
		"it has restarted":            {entry: has, boot: 2, want: true},
		"no holder is online":         {entry: lacks, boot: 1, after: time.Hour},
		"a holder has returned":       {entry: lacks, boot: 1, hasHolder: true, want: true},
		"soon after a second failure": {entry: failedTwice, boot: 1, after: retryBackoff.First, hasHolder: true},
		"later":                       {entry: failedTwice, boot: 1, after: 2 * retryBackoff.First, hasHolder: true, want: true},
	} {
		if got := c.entry.isDue(now.Add(c.after), &scheduler.Node{Boot: c.boot}, c.hasHolder); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
