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

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// launchOlder starts a node whose hello is that of 0.5.0.
func launchOlder(t *testing.T, cfg Config) *testNode {
	t.Helper()
	cfg.Version = "0.5.0"
	return launch(t, cfg, func(m *Mesh) { m.gate.Self.Version = 2 })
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
		old := launchOlder(t, cfg)
		if err := awaitExit(t, old); err == nil || !strings.Contains(err.Error(), "before 0.6.0; replace its binary") {
			t.Fatalf("the join ends with %v", err)
		}
		if !isOlder(current, old.ID()) || len(current.Health().Strays) != 1 || current.Health().Accepted != 0 {
			t.Errorf("the older members are %v, and the health is %+v", current.LegacyMembers(), current.Health())
		}

		// The updated node uses the same directory and token.
		updated := start(t, cfg)
		awaitAlive(t, 2, current, updated)
		if isOlder(current, old.ID()) || len(current.Health().Strays) != 0 {
			t.Errorf("after the update, the older members are %v, and the health is %+v", current.LegacyMembers(), current.Health())
		}
	})
}

func TestTokenOfUnsupportedReleaseIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		old := launchOlder(t, testConfig(t))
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
		old = launchOlder(t, oldCfg)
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

// TestGossipDoesNotMakeUnsupportedMemberLive stands in for a member of 0.6.0, which gossips about both nodes.
func TestGossipDoesNotMakeUnsupportedMemberLive(t *testing.T) {
	simulate(t, func(t *testing.T) {
		current := start(t, testConfig(t))
		cfg := joining(t, current)
		first := start(t, cfg)
		awaitAlive(t, 2, current)
		first.Kill()
		awaitAlive(t, 1, current)
		p := first.ID()
		current.view.MarkUp(p, view.Meta{Version: "0.5.0", Boot: 1}, time.Now())

		cfg.Join = ""
		launchOlder(t, cfg)
		meshtest.Await(t, "the refusal", func() bool { return isOlder(current, p) })
		if !current.Gone(p) || current.checkAlive(p) == nil {
			t.Errorf("after the refusal, the members are %+v", current.Members())
		}
	})
}

func TestRegionWithVotersAdmitsNoStoringNewcomerOfThePreviousRelease(t *testing.T) {
	simulate(t, func(t *testing.T) {
		previous := func(m *Mesh) { m.gate.Self.Version = auth.OldestVersion }
		var hasVoters atomic.Bool
		cfg := testConfig(t)
		cfg.HasVoters = hasVoters.Load
		current := start(t, cfg)
		memberCfg := joining(t, current)
		member := launch(t, memberCfg, previous)
		awaitAlive(t, 2, current, member)
		member.Kill()
		awaitAlive(t, 1, current)

		hasVoters.Store(true)
		newcomerCfg := joining(t, current)
		if err := awaitExit(t, launch(t, newcomerCfg, previous)); err == nil || !strings.Contains(err.Error(), "join again with the same token") {
			t.Fatalf("the join ends with %v", err)
		}

		// The updated newcomer, the member and a mere worker are admitted.
		workerCfg := testConfig(t)
		token, err := current.Invite(protocol.Terms{}, 1, []string{protocol.RoleWork}, 0)
		if err != nil {
			t.Fatal(err)
		}
		workerCfg.Join = token
		awaitAlive(t, 4, current, start(t, newcomerCfg), launch(t, memberCfg, previous), launch(t, workerCfg, previous))
	})
}
