//go:build e2e

package testnet_test

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestFarMachines checks that no healthy node is considered dead at any latency, either while
// another node is hung or unplugged, or while a file transfer shares the connections with the
// probes. It also checks that all nodes share the work.
func TestFarMachines(t *testing.T) {
	t.Parallel()
	for name, trip := range map[string]time.Duration{"LAN": 0, "50 ms": 50 * time.Millisecond, "200 ms": 200 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			const nodes, faulty = 6, 4
			cfg := testnet.Config{
				Nodes: nodes, Slots: 2, Brisk: true, Funcs: map[string]node.Func{"slow": slowCopy},
				Link: testnet.Link{Latency: trip/2 + time.Millisecond/2, Jitter: trip / 50, Bandwidth: 12 << 20},
			}
			simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
				check := func(from int, when string, faulty ...int) {
					t.Helper()
					list, _ := net.Events(from)
					if wrong := falseDeaths(list, faulty...); len(wrong) > 0 {
						t.Errorf("%s: %d false suspicions, first %s", when, len(wrong), wrong[0])
					}
				}
				_, start := net.Events(0)
				addReplicated(t, net, 24<<20)
				check(start, "while a file was copied")

				for what, fault := range map[string]struct{ begin, end func() }{
					"hung":      {func() { net.Hang(faulty) }, func() { net.Resume(faulty) }},
					"unplugged": {func() { net.Partition([]int{0, 1, 2, 3, 5}, []int{faulty}) }, net.Heal},
				} {
					_, from := net.Events(0)
					began := time.Now()
					fault.begin()
					for i := range nodes {
						if i != faulty {
							until(t, net, from, "noticed the fault", func(e testnet.Event) bool {
								return e.Node == i && e.Peer == faulty && (e.Kind == testnet.SawDead || e.Kind == testnet.SawSuspect)
							})
						}
					}
					t.Logf("%s: noticed by all after %s", what, time.Since(began))
					time.Sleep(time.Minute)
					check(from, "while a node was "+what, faulty)
					fault.end()
					converge(t, net)
				}
				checkBalanced(t, net, 10*nodes)
			})
		})
	}
}
