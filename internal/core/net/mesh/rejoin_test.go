package mesh

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// moved returns the configuration for restarting r at a new port.
func moved(t *testing.T, r *testNode) Config {
	t.Helper()
	cfg := r.cfg
	cfg.Join, cfg.Boot, cfg.Bootstrap = "", 0, nil
	if err := os.Remove(filepath.Join(string(r.dir), datadir.PortFile)); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// awaitSaved waits until every node has saved the current addresses of all others.
func awaitSaved(t *testing.T, nodes ...*testNode) {
	t.Helper()
	for _, r := range nodes {
		meshtest.Await(t, "certificates and addresses on disk", func() bool {
			known, err := dial.LoadBook(r.dir, r.ID())
			if err != nil {
				t.Fatal(err)
			}
			chains, err := r.dir.Read(datadir.RosterFile)
			if err != nil {
				t.Fatal(err)
			}

			return chains != nil && !slices.ContainsFunc(nodes, func(o *testNode) bool {
				return o != r && !slices.EqualFunc(known.Addrs(o.ID()), o.addrs(), ma.Multiaddr.Equal)
			})
		})
	}
}

func TestBootstrapFindsMovedMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		awaitSaved(t, a, b)
		a.Kill()
		b.Kill()
		again := start(t, moved(t, a))
		cfg := moved(t, b)
		cfg.Bootstrap = again.Addrs()
		awaitAlive(t, 2, start(t, cfg), again)
	})
}

func TestBootstrapNeedsToken(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		cfg := testConfig(t)
		cfg.Bootstrap = a.Addrs()
		if m, err := New(cfg); !errors.Is(err, auth.ErrNoToken) {
			t.Errorf("members to find, and no token: %v", err)
			_ = m.Close()
		}
		// A token with outdated addresses works together with a bootstrap address.
		cfg.Join = joining(t, a).Join
		a.Kill()
		again := start(t, moved(t, a))
		cfg.Bootstrap = again.Addrs()
		awaitAlive(t, 2, start(t, cfg), again)
		for _, text := range []string{"", "127.0.0.1:1", "/ip4/127.0.0.1/tcp/1", "/p2p/" + a.ID().String()} {
			cfg := joining(t, again)
			cfg.Bootstrap = []string{text}
			if m, err := New(cfg); err == nil {
				t.Errorf("bootstrap address %q was accepted", text)
				_ = m.Close()
			}
		}
	})
}

// TestMeshesFoundedApartStayApart checks that two meshes do not merge when given each other's
// addresses, and that the dialing node stops trying.
func TestMeshesFoundedApartStayApart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		c, d := pair(t)
		awaitSaved(t, a, b)
		awaitSaved(t, c, d)
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		cfg := moved(t, a)
		cfg.Bootstrap = append(c.Addrs(), d.Addrs()...)
		again := start(t, cfg)
		awaitAlive(t, 2, again, b)
		meshtest.Await(t, "the addresses of the other mesh are forgotten", func() bool {
			return !slices.ContainsFunc(again.book.Peers(), func(p peer.ID) bool { return p == c.ID() || p == d.ID() })
		})
		for _, r := range []*testNode{again, b, c, d} {
			if len(r.Alive()) != 2 || len(r.Host().Network().Peers()) != 1 {
				t.Errorf("%s: %d alive, %d connected", r.ID(), len(r.Alive()), len(r.Host().Network().Peers()))
			}
		}
		// A joining node with a token ignores a bootstrap address in another mesh.
		cfg = joining(t, c)
		cfg.Bootstrap = again.Addrs()
		awaitAlive(t, 3, start(t, cfg), c, d)
	})
}

// TestPartitionsMerge checks that two halves whose nodes have all moved merge when a single node
// learns an address in the other half.
func TestPartitionsMerge(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 6)
		awaitSaved(t, nodes...)
		for _, r := range nodes {
			r.Kill()
		}
		halves := make([][]*testNode, 2)
		for h := range halves {
			first := start(t, moved(t, nodes[3*h]))
			halves[h] = append(halves[h], first)
			for _, r := range nodes[3*h+1 : 3*h+3] {
				cfg := moved(t, r)
				cfg.Bootstrap = first.Addrs()
				halves[h] = append(halves[h], start(t, cfg))
			}
			awaitAlive(t, 3, halves[h]...)
		}
		// Restart one node of the second half with an address in the first.
		teller := halves[1][2]
		awaitSaved(t, halves[1]...)
		teller.Kill()
		awaitAlive(t, 2, halves[1][:2]...)
		cfg := moved(t, teller)
		cfg.Bootstrap = halves[0][1].Addrs()
		halves[1][2] = start(t, cfg)
		awaitAlive(t, 6, slices.Concat(halves...)...)
	})
}
