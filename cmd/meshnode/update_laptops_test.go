//go:build e2e

package main_test

import (
	"bytes"
	"errors"
	"maps"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// updateWithLaptops updates a server and three laptops of a release, and makes the laptops portable.
// One laptop is away until the others are done. Keys are swapped and a script runs throughout.
func updateWithLaptops(t *testing.T) {
	m := newMachine(t)
	current, old := m.bin, earlierBinary(t, latest)
	m.bin = old
	server := m.start("server")
	early := m.start("early", "--join", server.invite())
	worker := m.start("worker", "--allow-exec", "--join", server.invite())
	traveler := m.start("traveler", "--join", server.invite())
	m.meets(server, early, worker, traveler)

	w := &ledger{t: t, files: map[string]*outcome{}, keys: map[string]*outcome{}}
	writer{w, traveler}.seed("/traveler")
	command, starts, finish := gatedCommand(t)
	job := strings.TrimSpace(traveler.must("submit", "--", command))
	eventually(t, "the script starts", func() bool { return starts() == 1 })
	swaps := newCounters(t, old, server)
	traveler.interrupt()

	// step writes on all live nodes, and checks how often the script has started.
	step := func(name string, wantStarts int, nodes ...*process) {
		t.Helper()
		m.meets(nodes...)
		for i, p := range nodes {
			dir := "/" + name + "/" + p.name
			writer{w, nodes[(i+1)%len(nodes)]}.seed(dir)
			writer{w, p}.change(dir)
		}
		swaps.awaitProgress(nodes...)
		eventually(t, "the script runs", func() bool { return starts() >= wantStarts })
		if starts() != wantStarts {
			t.Fatalf("at the step %s, the script has started %d times, want %d", name, starts(), wantStarts)
		}
		t.Logf("the step %s has ended at %s", name, time.Now().Format(time.StampMilli))
	}

	m.meets(server, early, worker)
	stopSwaps := swaps.run(server, early, worker, traveler)
	m.bin = current
	early = m.update(early, "--portable")
	step("early", 1, server, early, worker)
	server = m.update(server, "--portable=false")
	step("server", 1, server, early, worker)
	worker = m.update(worker, "--portable")
	step("worker", 2, server, early, worker) // the update has stopped the script's node

	traveler = m.start(traveler.name) // with the binary that it had
	step("return", 2, server, early, worker, traveler)
	traveler = m.update(traveler, "--portable")
	step("traveler", 2, server, early, worker, traveler)
	laptops := []*process{early, worker, traveler}
	for _, p := range append(laptops, server) {
		p.wantRanking()
	}
	stopSwaps()
	finish()
	server.must("job", "wait", job)

	eventually(t, "nothing depends on the laptops", func() bool {
		e := server.exposure()
		return e.Portable == len(laptops) && !e.AtRisk() && !e.Incomplete
	})
	for _, p := range laptops {
		p.kill()
	}
	m.meets(server)
	w.await([]*process{server})
	swaps.checkValues(server)
	if got := server.must("job", "result", job); got != "done {}\n" || starts() != 2 {
		t.Errorf("the script's result is %q after %d starts", got, starts())
	}

	server = m.update(server)
	server.wantRanking()
	t.Logf("%d files, %d keys and %d swaps were acknowledged", len(w.files), len(w.keys), len(swaps.winners))
}

func (p *process) exposure() api.Exposure {
	p.t.Helper()
	var status struct {
		Exposure api.Exposure `json:"only_on_portable"`
	}
	p.json(&status, "status")
	return status.Exposure
}

// wantRanking waits until a node says that data is kept on stationary nodes first.
func (p *process) wantRanking() {
	p.t.Helper()
	eventually(p.t, "node "+p.name+" knows that portable nodes rank last", func() bool {
		e := p.exposure()
		return e.Members > 0 && e.Ranked
	})
}

// counterKeys are several, so that their replicas differ.
var counterKeys = []string{"counter-a", "counter-b", "counter-c"}

// counters increments keys with kv cas on several nodes at once. A counter only grows, so its history is
// linearizable if each value is won once, and no operation sees less than one that had returned before it began.
type counters struct {
	t   *testing.T
	bin string // a node's own link is missing during its update

	mu      sync.Mutex
	floor   map[string]int          // by key, the highest value that an operation has returned
	winners map[counterValue]string // the node that has swapped it in
	swaps   map[string]int          // by node
}

type counterValue struct {
	key string
	n   int
}

func newCounters(t *testing.T, bin string, first *process) *counters {
	for _, key := range counterKeys {
		first.must("kv", "put", key, "0")
	}
	return &counters{t: t, bin: bin, floor: map[string]int{}, winners: map[counterValue]string{}, swaps: map[string]int{}}
}

// run starts a client for each node, which goes on across its restarts.
func (c *counters) run(nodes ...*process) (stop func()) {
	const pace = 500 * time.Millisecond // leaves time for the nodes on a busy machine
	stopped := make(chan struct{})
	var clients sync.WaitGroup
	for _, p := range nodes {
		clients.Go(func() {
			ticks := time.Tick(pace)
			for i := 0; !lifetime.IsClosed(stopped); i++ {
				c.increment(p, counterKeys[i%len(counterKeys)])
				<-ticks
			}
		})
	}
	stop = sync.OnceFunc(func() {
		close(stopped)
		clients.Wait()
	})
	c.t.Cleanup(stop)
	return stop
}

func (c *counters) kv(p *process, args ...string) (output string, err error) {
	out, err := exec.CommandContext(c.t.Context(), c.bin, append([]string{"--dir", p.home, "kv"}, args...)...).Output()
	return strings.TrimSpace(string(out)), err
}

// read returns a counter's value, unless the node gives none.
func (c *counters) read(p *process, key string) (n int, ok bool) {
	floor := c.floorOf(key)
	text, err := c.kv(p, "get", key)
	if exit, failed := errors.AsType[*exec.ExitError](err); failed && bytes.Contains(exit.Stderr, []byte(api.ErrNoKey.Error())) {
		c.t.Errorf("node %s lacks %s: %s", p.name, key, exit.Stderr)
	}
	if err != nil {
		return 0, false
	}
	if n, err = strconv.Atoi(text); err != nil || n < floor {
		c.t.Errorf("at %s, node %s has read %q from %s, after another had seen %d", time.Now().Format(time.StampMilli), p.name, text, key, floor)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.floor[key] = max(c.floor[key], n)
	return n, true
}

// increment tries one swap. A swap that fails may still have taken effect, which a later read then shows.
func (c *counters) increment(p *process, key string) {
	n, ok := c.read(p, key)
	if !ok {
		return
	}
	floor := c.floorOf(key)
	if _, err := c.kv(p, "cas", key, "--old", strconv.Itoa(n), "--new", strconv.Itoa(n+1)); err != nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	won := counterValue{key, n + 1}
	if other := c.winners[won]; other != "" || n < floor {
		c.t.Errorf("at %s, node %s has swapped %s from %d, after it was %d; the earlier winner is %q",
			time.Now().Format(time.StampMilli), p.name, key, n, floor, other)
	}
	c.winners[won] = p.name
	c.floor[key] = max(c.floor[key], won.n)
	c.swaps[p.name]++
}

func (c *counters) floorOf(key string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.floor[key]
}

// awaitProgress waits until each of some nodes has won another swap.
func (c *counters) awaitProgress(nodes ...*process) {
	c.t.Helper()
	c.mu.Lock()
	before := maps.Clone(c.swaps)
	c.mu.Unlock()
	for _, p := range nodes {
		eventually(c.t, "node "+p.name+" wins a swap", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.swaps[p.name] > before[p.name]
		})
	}
}

// checkValues checks that a node has every acknowledged swap.
func (c *counters) checkValues(p *process) {
	c.t.Helper()
	for _, key := range counterKeys {
		if _, ok := c.read(p, key); !ok {
			c.t.Errorf("node %s cannot read %s", p.name, key)
		}
	}
}
