package mesh

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/mark"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// markless is a host that does not serve marks.
type markless struct{ host.Host }

func (h markless) SetStreamHandler(id libp2p.ID, f network.StreamHandler) {
	if id != mark.Protocol {
		h.Host.SetStreamHandler(id, f)
	}
}

// launchRelease starts a node that looks like one of 0.3.0 or 0.4.0. Unlike those, it probes a peer of its
// own kind, so two of them cannot connect.
func launchRelease(t *testing.T, cfg Config, release string) *testNode {
	t.Helper()
	cfg.Version = release
	return launch(t, cfg, func(m *Mesh) {
		m.gate.Self.Version = 2
		if release == "0.3.0" {
			m.host = markless{m.host}
		}
	})
}

// warnings counts the warnings of a log.
type warnings struct {
	slog.Handler
	n atomic.Int64
}

func (w *warnings) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

func (w *warnings) Handle(context.Context, slog.Record) error {
	w.n.Add(1)
	return nil
}

func isOlder(observer *testNode, p peer.ID) bool {
	_, listed := observer.LegacyMembers()[p]
	return listed
}

func TestUnsupportedReleaseCannotJoin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		current := start(t, testConfig(t))
		cfg := joining(t, current)
		old := launchRelease(t, cfg, "0.3.0")
		if err := awaitExit(t, old); err == nil || !strings.Contains(err.Error(), "before 0.4.0; replace its binary") {
			t.Fatalf("the join ends with %v", err)
		}
		if !isOlder(current, old.ID()) || len(current.Health().Strays) != 1 || current.Health().Accepted != 0 {
			t.Errorf("the older members are %v, and the health is %+v", current.LegacyMembers(), current.Health())
		}

		// The oldest supported release says the same hello, and uses the same directory and token.
		updated := launchRelease(t, cfg, "0.4.0")
		awaitAlive(t, 2, current, updated)
		if isOlder(current, old.ID()) || len(current.Health().Strays) != 0 {
			t.Errorf("after the update, the older members are %v, and the health is %+v", current.LegacyMembers(), current.Health())
		}
	})
}

func TestTokenOfUnsupportedReleaseIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		old := launchRelease(t, testConfig(t), "0.3.0")
		<-old.Ready()
		err := awaitExit(t, launch(t, joining(t, old)))
		if !errors.Is(err, auth.ErrOlder) || !strings.Contains(err.Error(), "update it there") {
			t.Errorf("the join ends with %v", err)
		}
	})
}

// TestUnsupportedMemberIsNeverLive has a member that is downgraded and updated again, while a third node
// could pass on gossip about it.
func TestUnsupportedMemberIsNeverLive(t *testing.T) {
	simulate(t, func(t *testing.T) {
		log := &warnings{Handler: slog.DiscardHandler}
		cfg := testConfig(t)
		cfg.Logger = slog.New(log)
		current := start(t, cfg)
		other := start(t, joining(t, current))
		oldCfg := joining(t, current)
		old := start(t, oldCfg)
		awaitAlive(t, 3, current, other, old)
		old.Kill()
		awaitAlive(t, 2, current, other)

		oldCfg.Join = ""
		accepted := current.Health().Accepted
		old = launchRelease(t, oldCfg, "0.3.0")
		for range 300 {
			time.Sleep(time.Second)
			if slices.Contains(current.Alive(), old.ID()) || current.Connected(old.ID()) {
				t.Fatalf("the members are %+v", current.Members())
			}
		}
		if !isOlder(current, old.ID()) || current.Health().Accepted != accepted || log.n.Load() != 1 {
			t.Errorf("the older members are %v, after %d warnings", current.LegacyMembers(), log.n.Load())
		}

		old.Kill()
		began := time.Now()
		awaitAlive(t, 3, current, other, start(t, oldCfg))
		if took := time.Since(began); took > 5*time.Second || isOlder(current, old.ID()) {
			t.Errorf("the updated node was admitted after %v, and the older members are %v", took, current.LegacyMembers())
		}
	})
}

// TestGossipDoesNotMakeUnsupportedMemberLive stands in for a member of 0.4.0, which gossips about both nodes.
func TestGossipDoesNotMakeUnsupportedMemberLive(t *testing.T) {
	simulate(t, func(t *testing.T) {
		current := start(t, testConfig(t))
		cfg := joining(t, current)
		first := start(t, cfg)
		awaitAlive(t, 2, current)
		first.Kill()
		awaitAlive(t, 1, current)
		p := first.ID()

		current.view.MarkUp(p, view.Meta{Version: "0.4.0", Boot: 1}, time.Now())
		if !slices.Contains(current.Alive(), p) {
			t.Error("a supported member is not live before it has connected")
		}
		current.view.MarkUp(p, view.Meta{Version: "0.3.0", Boot: 2}, time.Now())
		if slices.Contains(current.Alive(), p) || stateOf(current, p) != "" {
			t.Errorf("the members are %+v", current.Members())
		}

		cfg.Join = ""
		old := launchRelease(t, cfg, "0.3.0")
		meshtest.Await(t, "the refusal", func() bool { return isOlder(current, p) })
		if !current.Gone(p) || current.checkAlive(p) == nil {
			t.Errorf("after the refusal, the members are %+v", current.Members())
		}

		// A program may give a supported node any version.
		old.Kill()
		cfg.Version = "0.3.0"
		awaitAlive(t, 2, current, start(t, cfg))
	})
}

// TestStoppingNodeIsNotOlder has a node of 0.4.0 that has removed its handlers, but still accepts connections.
func TestStoppingNodeIsNotOlder(t *testing.T) {
	simulate(t, func(t *testing.T) {
		stopping := launchRelease(t, testConfig(t), "0.4.0")
		<-stopping.Ready()
		stopping.host.RemoveStreamHandler(protocol.RegionProtocol)
		stopping.host.RemoveStreamHandler(mark.Protocol)

		current := launch(t, joining(t, stopping))
		meshtest.Await(t, "a failed dial", func() bool { return current.dialer.LastFailure(stopping.ID()) != nil })
		if err := current.dialer.LastFailure(stopping.ID()).Err; errors.Is(err, auth.ErrOlder) || isOlder(current, stopping.ID()) {
			t.Fatalf("the dial ends with %v", err)
		}
		stopping.host.SetStreamHandler(mark.Protocol, stopping.markSync.Serve)
		awaitAlive(t, 2, current, stopping)
	})
}

func TestSupportedReleaseIsAdmittedThroughRelay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var open atomic.Bool
		middle := start(t, outsideConfig(testConfig(t)))
		current := start(t, behindFirewall(outsideConfig(joining(t, middle)), &open))
		released := launchRelease(t, behindFirewall(outsideConfig(joining(t, middle)), &open), "0.4.0")
		meshtest.Await(t, "a relayed connection", func() bool { return slices.Contains(current.Reachability().Relayed, released.ID()) })
		awaitAlive(t, 3, middle, current, released)
	})
}
