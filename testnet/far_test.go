package testnet_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// falseDeaths are the events in which a healthy node took another one for dead or out
// of reach, or an unhealthy one was noticed by nobody.
func falseDeaths(list []testnet.Event, sick ...int) []testnet.Event {
	return slices.DeleteFunc(slices.Clone(list), func(e testnet.Event) bool {
		return e.Kind != testnet.SawDead && e.Kind != testnet.SawSuspect || slices.Contains(sick, e.Node) || slices.Contains(sick, e.Peer)
	})
}

// TestFarMachines holds that no node takes a healthy one for dead, however far they are
// apart: while one is hung or unplugged for a while, and while a file is copied over the
// connections on which probes travel as well; and that the work is shared by all.
func TestFarMachines(t *testing.T) {
	for name, trip := range map[string]time.Duration{"LAN": 0, "50 ms": 50 * time.Millisecond, "200 ms": 200 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			const nodes, sick = 6, 4
			cfg := testnet.Config{
				Nodes: nodes, Slots: 2, Brisk: true, Funcs: map[string]node.Func{"slow": slowCopy},
				Link: testnet.Link{Latency: trip/2 + time.Millisecond/2, Jitter: trip / 50, Bandwidth: 12 << 20},
			}
			simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
				check := func(from int, when string, sick ...int) {
					t.Helper()
					list, _ := net.Events(from)
					if wrong := falseDeaths(list, sick...); len(wrong) > 0 {
						t.Errorf("%s: %d mistakes, first %s", when, len(wrong), wrong[0])
					}
				}
				_, start := net.Events(0)
				copies(t, net, 24<<20)
				check(start, "while a file was copied")

				for what, fault := range map[string]struct{ begin, end func() }{
					"hung":      {func() { net.Hang(sick) }, func() { net.Resume(sick) }},
					"unplugged": {func() { net.Partition([]int{0, 1, 2, 3, 5}, []int{sick}) }, net.Heal},
				} {
					_, from := net.Events(0)
					began := time.Now()
					fault.begin()
					for i := range nodes {
						if i != sick {
							until(t, net, from, "noticed it", func(e testnet.Event) bool {
								return e.Node == i && e.Peer == sick && (e.Kind == testnet.SawDead || e.Kind == testnet.SawSuspect)
							})
						}
					}
					t.Logf("%s: noticed by all after %s", what, time.Since(began))
					time.Sleep(time.Minute)
					check(from, "while a node was "+what, sick)
					fault.end()
					converge(t, net)
				}
				spread(t, net, 10*nodes)
			})
		})
	}
}

// TestShortTasksFarApart holds that short tasks are shared by machines that are far apart:
// each has as many ahead as it ends while the next are on their way.
func TestShortTasksFarApart(t *testing.T) {
	t.Parallel()
	short := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		time.Sleep(50 * time.Millisecond)
		return copyFunc(ctx, in, out, log)
	}
	cfg := testnet.Config{
		Nodes: 5, Slots: 2, Brisk: true, Funcs: map[string]node.Func{"slow": short},
		Link: testnet.Link{Latency: 100 * time.Millisecond, Bandwidth: 12 << 20},
	}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		time.Sleep(10 * time.Second) // until the round trips are measured
		spread(t, net, 200)
	})
}

// copies adds a file, and holds that it has all copies that it should.
func copies(t *testing.T, net *testnet.Net, size int) {
	t.Helper()
	path, content := filepath.Join(t.TempDir(), "file"), make([]byte, size)
	_, _ = rand.Read(content) // never fails
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	added, err := net.Node(0).Add(t.Context(), path, nil)
	if err != nil || added.Copies < 3 {
		t.Fatalf("added with %d copies, %v", added.Copies, err)
	}
	t.Logf("added after %s", time.Since(began))
}

// TestWayGetsLonger holds that connections which were made on a LAN carry files at the speed
// of the line when the machines have come to be far apart. The clock is simulated.
func TestWayGetsLonger(t *testing.T) {
	const nodes, trip = 3, 200 * time.Millisecond
	simulate(t, testnet.Config{Nodes: nodes, Brisk: true}, func(t *testing.T, net *testnet.Net) {
		for i := range nodes {
			net.SlowLink(i, (i+1)%nodes, testnet.Link{Latency: trip / 2, Bandwidth: 50 << 20})
		}
		time.Sleep(15 * time.Second)
		began := time.Now()
		copies(t, net, 24<<20)
		if trips := time.Since(began) / trip; trips > 50 {
			t.Errorf("copying 24 MiB took %d round trips", trips)
		}
	})
}

// spread holds that all nodes take part in a job of equal tasks.
func spread(t *testing.T, net *testnet.Net, tasks int) {
	t.Helper()
	path, want, split := numbers(t, tasks)
	began := time.Now()
	job, err := net.Node(1).Submit(t.Context(), node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	st, err := net.Node(2).Wait(t.Context(), job, nil)
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if _, err := net.Node(3).Result(t.Context(), job, &got); err != nil || got.String() != want {
		t.Errorf("the result has %d bytes, want %d; %v", got.Len(), len(want), err)
	}
	t.Logf("%d tasks after %s: %v", tasks, time.Since(began), st.Workers)
	for id, n := range st.Workers {
		if n > 2*tasks/len(net.Alive()) {
			t.Errorf("%s ran %d of %d tasks", id, n, tasks)
		}
	}
}
