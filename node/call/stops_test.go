package call_test

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/tuning"
	"github.com/meshnode/meshnode/internal/testkit/drawn/history"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

var stopSeeds = flag.Int("stop-seeds", 3, "the number of seeds of TestCleanStopsReplaceNoValue")

// lottery is a mesh whose function returns another value in each run. It remembers what its clients were told.
type lottery struct {
	t    *testing.T
	ctx  context.Context
	net  *testnet.Net
	draw *call.Func[int, string]
	runs atomic.Int64

	jobs []string
	told history.History
}

func playLottery(t *testing.T, nodes int, play func(*lottery)) {
	l := &lottery{}
	l.draw = call.Define("draw@1", func(context.Context, int) (string, error) {
		l.runs.Add(1)
		return rand.Text(), nil
	})
	cfg := testnet.Config{Nodes: nodes, Funcs: call.Funcs(l.draw)}
	tuning.Of(&cfg).Window = 2 // so that some calls wait on disk
	testnet.Simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
		defer cancel()
		l.t, l.ctx, l.net = t, ctx, net
		play(l)
		if err := l.told.Check(); err != nil {
			t.Error(err)
		}
	})
}

// submit adds calls that start after a delay.
func (l *lottery) submit(on, calls int, delay time.Duration) {
	for range calls {
		l.jobs = append(l.jobs, must(l.draw.Submit(l.ctx, l.net.Node(on), len(l.jobs), call.After(delay)))(l.t).ID)
	}
}

func (l *lottery) stop(nodes ...int) {
	for _, i := range nodes {
		if err := l.net.Node(i).Shutdown(l.ctx); err != nil {
			l.t.Fatal(err)
		}
		l.net.Kill(i)
	}
}

func (l *lottery) start(nodes ...int) {
	for _, i := range nodes {
		restart(l.t, l.ctx, l.net, i)
	}
}

// collect waits for some calls on a node, and records their values.
func (l *lottery) collect(on int, jobs []string) {
	l.t.Helper()
	for _, id := range jobs {
		l.record(on, id, must(l.draw.Job(l.net.Node(on), id).Wait(l.ctx))(l.t))
	}
}

func (l *lottery) record(on int, id, value string) { l.told.Told(id, fmt.Sprint("node ", on), value) }

// checkHeld checks that nothing runs for longer than any other hold lasts, and that a node says why.
func (l *lottery) checkHeld(on int) {
	l.t.Helper()
	before := l.runs.Load()
	time.Sleep(3 * protocol.Grace)
	if again := l.runs.Load() - before; again > 0 {
		l.t.Fatalf("%d calls ran while the last node to stop was away", again)
	}
	for _, id := range l.jobs {
		p := must(l.draw.Job(l.net.Node(on), id).Progress(l.ctx))(l.t)
		if !strings.Contains(p.Waiting, "left the job to other nodes") {
			l.t.Fatalf("node %d shows %+v", on, p)
		}
	}
}

func TestOrderOfStartsRepeatsNoCall(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {1, 2, 0}, {2, 0, 1}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			playLottery(t, 3, func(l *lottery) {
				l.submit(0, 8, time.Minute)
				l.stop(0, 1)
				l.collect(2, l.jobs)
				l.stop(2)

				for at, i := range order {
					l.start(i)
					if !slices.Contains(order[:at+1], 2) {
						l.checkHeld(i)
					}
				}
				for i := range order {
					l.collect(i, l.jobs)
				}
				if runs := l.runs.Load(); runs != int64(len(l.jobs)) {
					l.t.Errorf("%d calls ran %d times", len(l.jobs), runs)
				}
			})
		})
	}
}

func TestHoldOutlastsASecondStopAndBlocksNoNewCall(t *testing.T) {
	playLottery(t, 3, func(l *lottery) {
		l.submit(0, 8, time.Minute)
		l.stop(0, 1)
		l.collect(2, l.jobs)
		l.stop(2)

		l.start(0, 1)
		l.stop(0, 1)
		l.start(1, 0)
		l.checkHeld(0)

		held := len(l.jobs)
		l.submit(0, 8, 0)
		l.collect(1, l.jobs[held:])
		l.start(2)
		l.collect(0, l.jobs)
	})
}

func TestHoldEnds(t *testing.T) {
	for how, end := range map[string]func(l *lottery, heir *node.Node){
		"the heir returns": func(l *lottery, _ *node.Node) { l.start(1) },
		"the heir is removed": func(l *lottery, heir *node.Node) {
			must(l.net.Node(0).RemoveMember(l.ctx, heir.ID(), node.RemoveOptions{}))(l.t)
		},
		"the jobs are taken over": func(l *lottery, _ *node.Node) {
			for _, id := range l.jobs {
				if err := l.net.Node(0).TakeOver(l.ctx, must(protocol.ParseCID(id))(l.t)); err != nil {
					l.t.Fatal(err)
				}
			}
		},
	} {
		t.Run(how, func(t *testing.T) {
			playLottery(t, 2, func(l *lottery) {
				heir := l.net.Node(1)
				l.submit(0, 8, time.Minute)
				l.stop(0, 1)
				l.start(0)
				l.checkHeld(0)

				began := time.Now()
				end(l, heir)
				l.collect(0, l.jobs)
				if took := time.Since(began); took > protocol.Grace {
					l.t.Errorf("the calls took another %v", took)
				}
			})
		})
	}
}

// TestCleanStopsReplaceNoValue stops and starts nodes at random, and reads whatever has finished in between.
func TestCleanStopsReplaceNoValue(t *testing.T) {
	for seed := range uint64(*stopSeeds) {
		nodes := []int{2, 3, 5}[seed%3]
		t.Run(fmt.Sprintf("seed %d with %d nodes", seed, nodes), func(t *testing.T) {
			playLottery(t, nodes, func(l *lottery) {
				rng := mathrand.New(mathrand.NewPCG(seed, 0))
				for range 12 {
					if i := rng.IntN(nodes); slices.Contains(l.net.Alive(), i) {
						l.submit(i, 2, time.Duration(rng.IntN(120))*time.Second)
						l.stop(i)
					} else {
						l.start(i)
					}
					time.Sleep([]time.Duration{time.Second, 10 * time.Second, 90 * time.Second}[rng.IntN(3)])
					l.readFinished()
				}

				for _, i := range rng.Perm(nodes) {
					if !slices.Contains(l.net.Alive(), i) {
						l.start(i)
					}
				}
				for i := range nodes {
					l.collect(i, l.jobs)
				}
			})
		})
	}
}

// readFinished is like collect on each live node, for the calls whose values that node can reach at once.
func (l *lottery) readFinished() {
	for _, i := range l.net.Alive() {
		for _, id := range l.jobs {
			ctx, cancel := context.WithTimeout(l.ctx, 100*time.Millisecond)
			if value, err := l.draw.Job(l.net.Node(i), id).Wait(ctx); err == nil {
				l.record(i, id, value)
			}
			cancel()
		}
	}
}
