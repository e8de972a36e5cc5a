package mesh

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// tunnels is a transport that can dial only the near ends of its tunnels.
type tunnels struct {
	transport.Transport
	far map[string]ma.Multiaddr // by the near end
}

func (n *tunnels) Dial(ctx context.Context, a ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	if far := n.far[a.String()]; far != nil {
		return n.Transport.Dial(ctx, far, p)
	}
	return nil, syscall.ENETUNREACH
}

// confined returns cfg for a simulated node that accepts connections, but dials only through tunnels.
func confined(cfg Config, far map[string]ma.Multiaddr) Config {
	inner := cfg.Transport
	cfg.Transport = func(u transport.Upgrader, r network.ResourceManager) (transport.Transport, error) {
		t, err := inner(u, r)
		return &tunnels{t, far}, err
	}
	return cfg
}

// stranded starts a node that cannot dial, and returns it with its address.
func stranded(t *testing.T, cfg Config) (*testNode, string) {
	t.Helper()
	r := launch(t, confined(cfg, nil))
	meshtest.Await(t, "a listener", func() bool { return len(r.OfferedAddrs()) > 0 })
	return r, r.OfferedAddrs()[0]
}

func TestMemberDialsJoiningNode(t *testing.T) {
	for _, region := range []string{"", "cloud"} {
		t.Run("region="+region, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				members := grow(t, 2)
				cfg := joining(t, members[0])
				cfg.Region = region
				b, addr := stranded(t, cfg)
				time.Sleep(10 * time.Second)
				if !b.isJoining() {
					t.Fatal("the node has joined without a connection")
				}
				if err := members[1].Connect(t.Context(), addr); err != nil { // not its inviter
					t.Fatal(err)
				}
				meshtest.Await(t, "the admission", func() bool { return !b.isJoining() })
				if region == "" {
					awaitAlive(t, 3, members[0], members[1], b)
				} else {
					awaitRegion(t, region, 1, members...)
				}
				time.Sleep(time.Second) // enough for gossip, but not for a periodic push/pull
				if valid, _, err := members[0].Invitations(); err != nil || len(valid) != 0 {
					t.Errorf("valid tokens: %v, %v", valid, err)
				}
			})
		})
	}
}

// TestRefusalsHoldWhicheverSideDials checks that a joining node is refused for the same reasons in both
// directions, and that it stops with that reason.
func TestRefusalsHoldWhicheverSideDials(t *testing.T) {
	spoilers := map[error]func(t *testing.T, a *testNode, token string){
		auth.ErrSpent: func(t *testing.T, _ *testNode, token string) {
			first := testConfig(t)
			first.Join = token
			start(t, first)
		},
		auth.ErrFull: func(t *testing.T, a *testNode, _ string) {
			awaitAlive(t, 3, a, start(t, joining(t, a)), start(t, joining(t, a)))
		},
		protocol.ErrRemoved: func(t *testing.T, a *testNode, _ string) {
			made, _, _ := a.Invitations()
			if _, err := a.RevokeToken(t.Context(), made[0].Key); err != nil {
				t.Fatal(err)
			}
		},
	}
	for want, spoil := range spoilers {
		for _, memberDials := range []bool{false, true} {
			t.Run(fmt.Sprintf("%.12s/memberDials=%v", want, memberDials), func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					founder := testConfig(t)
					founder.RegionLimit = 3
					a := start(t, founder)
					cfg := joining(t, a)
					spoil(t, a, cfg.Join)
					var b *testNode
					if memberDials {
						var addr string
						b, addr = stranded(t, cfg)
						unreached, ok := errors.AsType[*dial.UnreachedError](a.Connect(t.Context(), addr))
						if !ok || unreached.Failure.Cause != dial.CauseRejected || !errors.Is(unreached, want) {
							t.Errorf("the member's dial ends with %v", unreached)
						}
					} else {
						b = launch(t, cfg)
					}
					if err := awaitExit(t, b); !errors.Is(err, want) {
						t.Errorf("the node stops with %v", err)
					}
					if _, err := os.Stat(b.dir.Path(datadir.CertFile)); err == nil || a.IsMember(b.ID()) {
						t.Error("the node was admitted")
					}
				})
			})
		}
	}
}

// TestFirstUserOfTokenDialsSecond covers the refusal that the joining node makes itself, because it
// considers the token its own.
func TestFirstUserOfTokenDialsSecond(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg, again := joining(t, start(t, testConfig(t))), testConfig(t)
		again.Join = cfg.Join
		first := start(t, cfg)
		second, addr := stranded(t, again)
		if err := first.Connect(t.Context(), addr); err == nil {
			t.Error("the dial succeeded")
		}
		if err := awaitExit(t, second); !errors.Is(err, auth.ErrSpent) {
			t.Errorf("the second node stops with %v", err)
		}
	})
}

func TestStrangerCannotAdmitOrStopJoiningNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, stranger := start(t, testConfig(t)), start(t, testConfig(t))
		b, addr := stranded(t, joining(t, a))
		if err := stranger.Connect(t.Context(), addr); !errors.Is(err, protocol.ErrWrongMesh) || !b.isJoining() {
			t.Fatalf("a dial from another mesh ends with %v", err)
		}
		if err := a.Connect(t.Context(), addr); err != nil {
			t.Fatal(err)
		}
		awaitAlive(t, 2, a, b)
	})
}

// TestGivenAddressSurvivesRestart connects two nodes only through a tunnel.
func TestGivenAddressSurvivesRestart(t *testing.T) {
	const near = "/ip4/127.0.0.1/tcp/5001"
	for _, how := range []string{"bootstrap", "connect"} {
		t.Run(how, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				a := start(t, confined(testConfig(t), nil))
				given := near + "/p2p/" + a.ID().String()
				cfg := confined(joining(t, a), map[string]ma.Multiaddr{near: a.addrs()[0]})
				if how == "bootstrap" {
					cfg.Bootstrap = []string{given}
				}
				b := launch(t, cfg)
				if how == "connect" {
					meshtest.Await(t, "a listener", func() bool { return len(b.Addrs()) > 0 })
					if err := b.Connect(t.Context(), given); err != nil {
						t.Fatal(err)
					}
				}
				awaitAlive(t, 2, a, b)
				<-b.Ready()
				if err := b.Close(); err != nil {
					t.Fatal(err)
				}
				cfg.Join, cfg.Bootstrap = "", nil
				awaitAlive(t, 2, start(t, cfg), a)
			})
		})
	}
}

// TestLongTokenKeepsItsFirstAddresses joins with a token that has more addresses than the book keeps.
func TestLongTokenKeepsItsFirstAddresses(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		cfg := joining(t, a)
		token, err := protocol.ParseToken(cfg.Join)
		if err != nil {
			t.Fatal(err)
		}
		for port := range link.MaxAddrs {
			token.Addrs = append(token.Addrs, fmt.Sprintf("/ip4/10.9.0.1/tcp/%d/p2p/%s", port+1, a.ID()))
		}
		cfg.Join = token.String()
		start(t, cfg)
	})
}

func TestEveryListenerKeepsItsPort(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := testConfig(t)
		automatic := cfg.Listen[0]
		cfg.Listen = []string{automatic, automatic[:len(automatic)-1] + "4001", automatic}
		var runs [2][]string
		for i := range runs {
			r := start(t, cfg)
			runs[i] = r.Addrs()
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if len(runs[0]) != 3 || !slices.Equal(runs[0], runs[1]) {
			t.Errorf("the node listened on %v, and then on %v", runs[0], runs[1])
		}
	})
}
