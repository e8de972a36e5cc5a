package mesh

import (
	"errors"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/protocol"
)

// joinFrom returns a configuration in which the node in dir joins the inviter's mesh.
func joinFrom(t *testing.T, dir string, inviter *testNode) Config {
	t.Helper()
	cfg := joining(t, inviter)
	cfg.Dir = dir
	return cfg
}

// TestEmptyMeshIsAbandoned checks that a node that was first started without its token can still
// join, and stays in the new mesh.
func TestEmptyMeshIsAbandoned(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, alone := start(t, testConfig(t)), start(t, testConfig(t))
		if err := alone.Close(); err != nil {
			t.Fatal(err)
		}
		b := start(t, joinFrom(t, string(alone.dir), a))
		awaitAlive(t, 2, a, b)
		if b.ID() != alone.ID() || b.MeshID() != a.MeshID() || !b.AbandonedMesh() {
			t.Errorf("%s of the mesh %s joined %s as %s, gives one up: %v", alone.ID(), alone.MeshID(), b.MeshID(), b.ID(), b.AbandonedMesh())
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		again := start(t, alone.cfg)
		awaitAlive(t, 2, a, again)
		if again.AbandonedMesh() {
			t.Error("it gives up a mesh a second time")
		}
	})
}

// TestEmptyMeshIsKeptUntilAdmission checks that a failed join leaves the old mesh intact.
func TestEmptyMeshIsKeptUntilAdmission(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, alone := start(t, testConfig(t)), start(t, testConfig(t))
		cfg := joinFrom(t, string(alone.dir), a)
		for _, r := range []*testNode{a, alone} {
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if err := launch(t, cfg).Close(); err != nil {
			t.Fatal(err)
		}
		if again := start(t, alone.cfg); again.MeshID() != alone.MeshID() {
			t.Errorf("it is in the mesh %s, not in its own, %s", again.MeshID(), alone.MeshID())
		}
	})
}

// TestNonEmptyMeshIsKept checks that a node does not abandon a mesh that has members or data.
func TestNonEmptyMeshIsKept(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		awaitSaved(t, a, b)
		other, alone := start(t, testConfig(t)), start(t, testConfig(t))
		holding := joinFrom(t, string(alone.dir), other)
		holding.Holds = func() (string, error) { return "3 files", nil }
		for has, cfg := range map[string]Config{
			"another member": joinFrom(t, string(a.dir), other),
			"other members":  joinFrom(t, string(b.dir), other),
			"3 files":        holding,
		} {
			m, err := New(cfg)
			taken := new(auth.TakenError)
			if !errors.As(err, &taken) || !errors.Is(err, protocol.ErrWrongMesh) || !strings.Contains(taken.Has, has) {
				t.Errorf("%s: %v", has, err)
			}
			if err == nil {
				_ = m.Close()
			}
		}
	})
}
