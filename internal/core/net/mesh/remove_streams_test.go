//go:build e2e

package mesh

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// streamCounter counts a host's streams by peer, and can refuse all new connections.
type streamCounter struct {
	network.ResourceManager

	mu  sync.Mutex
	by  map[peer.ID]int
	cut bool
}

var errCut = errors.New("the network is down")

func (c *streamCounter) OpenStream(p peer.ID, dir network.Direction) (network.StreamManagementScope, error) {
	c.mu.Lock()
	c.by[p]++
	c.mu.Unlock()
	return c.ResourceManager.OpenStream(p, dir)
}

func (c *streamCounter) OpenConnection(dir network.Direction, fd bool, to ma.Multiaddr) (network.ConnManagementScope, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut {
		return nil, errCut
	}
	return c.ResourceManager.OpenConnection(dir, fd, to)
}

func (c *streamCounter) with(p peer.ID) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.by[p]
}

func (c *streamCounter) all() (sum int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.by {
		sum += n
	}
	return sum
}

// counted is a node whose streams are counted.
type counted struct {
	*testNode
	streams *streamCounter
}

func startCounted(t *testing.T, cfg Config) counted {
	t.Helper()
	c := &streamCounter{by: map[peer.ID]int{}}
	cfg.counting = func(m network.ResourceManager) network.ResourceManager {
		c.ResourceManager = m
		return c
	}
	return counted{launch(t, cfg), c}
}

// setOffline disconnects a node from all others, or lets it reconnect.
func (c counted) setOffline(t *testing.T, cut bool) {
	t.Helper()
	c.streams.mu.Lock()
	c.streams.cut = cut
	c.streams.mu.Unlock()
	if !cut {
		return
	}
	for _, conn := range c.Host().Network().Conns() {
		if err := conn.Close(); err != nil {
			t.Log(err) // the peer closed it first
		}
	}
}

// TestRemovedMemberHasNoStreams removes a live member, a stopped one and a disconnected one.
// Afterward no stream opens in either direction, even though the member returns unaware of its
// removal and all nodes try.
func TestRemovedMemberHasNoStreams(t *testing.T) {
	simulate(t, func(t *testing.T) {
		founder := startCounted(t, testConfig(t))
		awaitAlive(t, 1, founder.testNode)
		other := startCounted(t, joining(t, founder.testNode))
		rest := []counted{founder, other}
		for _, how := range []string{"live", "asleep", "cut off"} {
			victim := startCounted(t, joining(t, founder.testNode))
			awaitAlive(t, 3, founder.testNode, other.testNode, victim.testNode)
			if other.streams.with(victim.ID())+founder.streams.with(victim.ID()) == 0 || victim.streams.all() == 0 {
				t.Fatalf("%s: no stream is counted before the removal", how)
			}
			switch how {
			case "asleep":
				if err := victim.Close(); err != nil {
					t.Fatal(err)
				}
			case "cut off":
				victim.setOffline(t, true)
			}
			if how != "live" {
				awaitAlive(t, 2, founder.testNode, other.testNode)
			}
			mustRemove(t, founder.testNode, victim.ID(), false, false)
			if how == "live" {
				if err := awaitExit(t, victim.testNode); !errors.Is(err, protocol.ErrRemoved) {
					t.Errorf("%s: the removed node ended with %v", how, err)
				}
			}
			for _, r := range rest {
				meshtest.Await(t, "all members to disconnect the removed node", func() bool { return !r.Connected(victim.ID()) && !r.IsMember(victim.ID()) })
			}
			before := []int{founder.streams.with(victim.ID()), other.streams.with(victim.ID())}
			own := victim.streams.all()
			if how == "cut off" {
				victim.setOffline(t, false)
			} else {
				cfg := victim.cfg
				cfg.Join, cfg.Boot = "", 0
				if err := os.Remove(victim.dir.Path(datadir.RemovedFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
					t.Fatal(err)
				}
				victim, own = startCounted(t, cfg), 0
			}
			for _, r := range rest {
				ctx, cancel := context.WithTimeout(t.Context(), meshtest.Timeout)
				if _, err := r.Host().NewStream(ctx, victim.ID(), protocol.CallProtocol); err == nil {
					t.Errorf("%s: %s has a stream to it", how, r.ID())
				}
				cancel()
			}
			if err := awaitExit(t, victim.testNode); !errors.Is(err, protocol.ErrRemoved) {
				t.Errorf("%s: the removed node came back: %v", how, err)
			}
			for i, r := range rest {
				if now := r.streams.with(victim.ID()); now != before[i] {
					t.Errorf("%s: %d streams between %s and the removed node", how, now-before[i], r.ID())
				}
			}
			if now := victim.streams.all(); now != own {
				t.Errorf("%s: the removed node has opened or taken %d streams", how, now-own)
			}
		}
	})
}
