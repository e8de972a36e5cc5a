package ranknet

import (
	"errors"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
)

// joinAll joins the hosts' network on all members at once.
func (m *testMesh) joinAll(t *testing.T, attempt string) ([]*Network, []error) {
	networks, errs := make([]*Network, len(m.nodes)), make([]error, len(m.nodes))
	var wg sync.WaitGroup
	for rank, s := range m.services {
		wg.Go(func() {
			networks[rank], errs[rank] = s.Join(t.Context(), Config{Attempt: attempt, Rank: rank, Nodes: m.nodes, HostNetwork: true})
		})
	}
	wg.Wait()
	return networks, errs
}

func TestNodesAgreeOnAddresses(t *testing.T) {
	members := 3
	if runtime.GOOS != "linux" { // only there do all loopback addresses work
		members = 1
	}
	m := newMesh(t, members)
	networks, errs := m.joinAll(t, "one")
	for rank, n := range networks {
		if errs[rank] != nil {
			t.Fatal(errs[rank])
		}
		if !slices.Equal(n.Hosts(), networks[0].Hosts()) || n.Port() != networks[0].Port() || n.Port() == 0 {
			t.Errorf("rank %d has %v and the port %d, unlike the first", rank, n.Hosts(), n.Port())
		}
		if want := loopbackCandidate("", rank).Prefix.Addr(); n.Hosts()[rank] != (Host{Name: want.String(), Address: want}) {
			t.Errorf("rank %d is %v", rank, n.Hosts()[rank])
		}
		if setup := n.Setup(); setup.Private != nil || !slices.Contains(setup.Env, "GLOO_SOCKET_IFNAME=lo") {
			t.Errorf("rank %d has the setup %+v", rank, setup)
		}
	}

	m.services[members-1].candidates = func(int) ([]candidate, error) { return nil, nil }
	_, errs = m.joinAll(t, "two")
	for _, err := range errs {
		if !errors.Is(err, ErrUnreachable) || err.Error() != errs[0].Error() {
			t.Errorf("got %v, and the first node %v", err, errs[0])
		}
	}
}

func TestBeaconProvesItsNode(t *testing.T) {
	b := must(openBeacon([]candidate{loopbackCandidate("lo", 0)}))
	defer b.close()
	if !answers(t.Context(), b.offer.Candidates[0], b.offer.Token) {
		t.Error("the beacon was not found")
	}
	if answers(t.Context(), b.offer.Candidates[0], make([]byte, tokenSize)) {
		t.Error("it passed for another node's")
	}
}

// offerOf takes candidates in the form INTERFACE=PREFIX.
func offerOf(candidates ...string) (o offer) {
	for _, text := range candidates {
		name, prefix, _ := strings.Cut(text, "=")
		o.Candidates = append(o.Candidates, candidate{Interface: name, Prefix: netip.MustParsePrefix(prefix)})
	}
	return o
}

func TestChoose(t *testing.T) {
	nodes := []Node{{Name: "a"}, {Name: "b"}}
	a := offerOf("lo=127.0.0.1/8", "ib0=192.0.2.1/25", "eth0=198.51.100.1/24")
	b := offerOf("lo=127.0.0.2/8", "ib0=192.0.2.2/25", "eno1=198.51.100.2/24")
	for _, tc := range []struct {
		name    string
		offers  []offer
		reached []reach
		want    string // in the second rank's variables, or in the error
	}{
		{"one machine", []offer{a, b}, []reach{{7, 7}, {7, 7}}, "GLOO_SOCKET_IFNAME=lo "},
		{"fabric", []offer{a, b}, []reach{{7, 6}, {6, 7}}, "OMPI_MCA_btl_tcp_if_include=ib0 "},
		{"other names", []offer{a, b}, []reach{{7, 4}, {4, 7}}, "=eno1 OMPI_MCA_btl_tcp_if_include=198.51.100.0/24 "},
		{"firewall", []offer{a, b}, []reach{{7, 0}, {6, 7}}, "node a cannot connect to node b at 192.0.2.2 or 198.51.100.2; allow"},
		{"short answer", []offer{a, b}, []reach{{7, 6}, nil}, "node b cannot connect to node a"},
		{"offline", []offer{a, offerOf("lo=127.0.0.2/8")}, []reach{{7, 0}, {6, 1}}, "node b has no IPv4 address"},
		{"one address", []offer{a, a}, []reach{{7, 6}, {6, 7}}, "nodes a and b share the address 192.0.2.1"},
	} {
		var got string
		if chosen, err := choose(nodes, tc.offers, tc.reached); err != nil {
			got = err.Error()
		} else {
			got = strings.Join(hostEnv(chosen, 1, false), " ")
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q in it", tc.name, got, tc.want)
		}
	}
}
