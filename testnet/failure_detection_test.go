//go:build e2e

package testnet_test

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestHangIsNoticedInTime checks how quickly idle nodes on a LAN detect a node that hangs with its
// connections open. No healthy node may be suspected, either during the hang or after the node
// resumes with its stale view. Idle nodes probe rarely; see TestNodeThatHungWhileIdleDelaysLittle.
func TestHangIsNoticedInTime(t *testing.T) {
	t.Parallel()
	const (
		nodes, faulty, hangs = 8, 5, 12
		// Until all nodes have noticed. Each probes the others in a random order, one every 4 s, so a third of
		// the hangs outlast each interval, but none outlasts two full rounds.
		mostly, always = 18 * time.Second, 2 * (nodes - 1) * 4 * time.Second
	)
	simulate(t, testnet.Config{Nodes: nodes, Brisk: true, Link: testnet.Link{Latency: time.Millisecond / 2}}, func(t *testing.T, net *testnet.Net) {
		var took []time.Duration
		for i := range hangs {
			time.Sleep(10*time.Second + time.Duration(i)*37*time.Millisecond)
			_, from := net.Events(0)
			began := time.Now()
			net.Hang(faulty)
			for other := range nodes {
				if other != faulty {
					until(t, net, from, "noticed the hang", func(e testnet.Event) bool {
						return e.Node == other && e.Peer == faulty && e.Kind == testnet.SawDead
					})
				}
			}
			took = append(took, time.Since(began))
			net.Resume(faulty)
			converge(t, net)
			time.Sleep(5 * time.Second)
			list, _ := net.Events(from)
			if wrong := falseDeaths(list, faulty); len(wrong) > 0 {
				t.Errorf("hang %d: healthy nodes were suspected: %v", i, wrong)
			}
		}
		slices.Sort(took)
		t.Logf("noticed by all after %s", took)
		if took[hangs/2] > mostly || took[hangs-1] > always {
			t.Errorf("want half of them within %s, and all within %s", mostly, always)
		}
	})
}

// TestNodeThatHungWhileIdleDelaysLittle checks that work finds a hang long before the idle probes would.
func TestNodeThatHungWhileIdleDelaysLittle(t *testing.T) {
	t.Parallel()
	const nodes, limit = 4, 3 * time.Second
	cfg := testnet.Config{Nodes: nodes, Brisk: true, Funcs: map[string]node.Func{"copy": copyFunc}, Link: testnet.Link{Latency: time.Millisecond / 2}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		path, _, split := numbers(t, 8)
		work := map[string]func(){
			"a put": func() { addReplicated(t, net, 100_000) },
			"a job": func() {
				job, err := net.Node(0).Submit(t.Context(), node.JobSpec{Map: function("copy"), Inputs: []string{path}, Split: split}, nil)
				if err == nil {
					_, err = net.Node(0).Wait(t.Context(), job, nil)
				}
				if err != nil {
					t.Fatal(err)
				}
			},
		}
		for faulty := 1; faulty < nodes; faulty++ {
			for name, do := range work {
				time.Sleep(30 * time.Second)
				net.Hang(faulty)
				began := time.Now()
				do()
				took := time.Since(began)
				t.Logf("%s took %v after node %d hung", name, took, faulty)
				if took > limit {
					t.Errorf("that is more than %v", limit)
				}
				net.Resume(faulty)
				converge(t, net)
			}
		}
	})
}
