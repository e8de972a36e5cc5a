//go:build e2e

package main_test

import (
	"context"
	"fmt"
	"math"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/meshnode/meshnode/api"
)

// swap is one command in a history. Without a value, it has only read old.
type swap struct {
	old, value string
	isInDoubt  bool
}

var swapModel = porcupine.Model{
	Init: func() any { return "0" },
	Step: func(state, input, _ any) (bool, any) {
		s := input.(swap)
		if state == s.old && s.value != "" {
			return true, s.value
		}
		return state == s.old || s.isInDoubt, state
	},
}

// swapHistory records the commands of clients that each read a key and swap it.
type swapHistory struct {
	mu         sync.Mutex
	operations []porcupine.Operation
	swapped    int
}

func (h *swapHistory) add(s swap, began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o := porcupine.Operation{Input: s, Call: began.UnixNano(), Return: time.Now().UnixNano()}
	if s.isInDoubt {
		o.Return = math.MaxInt64
	} else if s.value != "" {
		h.swapped++
	}
	h.operations = append(h.operations, o)
}

func (h *swapHistory) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.swapped
}

func (h *swapHistory) runClient(ctx context.Context, bin, home, name string) {
	kv := func(args ...string) (string, error) {
		out, err := exec.Command(bin, append([]string{"--dir", home, "kv"}, args...)...).CombinedOutput()
		return string(out), err
	}
	for n := 0; ctx.Err() == nil; n++ {
		time.Sleep(100 * time.Millisecond) // leaves time for the nodes
		began := time.Now()
		old, err := kv("get", "k")
		if err != nil {
			continue
		}
		h.add(swap{old: old}, began)

		began, value := time.Now(), fmt.Sprint(name, n)
		if out, err := kv("cas", "k", "--old", old, "--new", value); !strings.Contains(out, api.ErrChanged.Error()) {
			h.add(swap{old: old, value: value, isInDoubt: err != nil}, began)
		}
	}
}

// TestKeysAreLinearizableAmongProcesses kills, freezes and stops each of three nodes, while all of them swap one key.
func TestKeysAreLinearizableAmongProcesses(t *testing.T) {
	m := newMachine(t)
	nodes := m.startMesh("a", "b", "c")
	nodes[0].must("kv", "put", "k", "0")

	var h swapHistory
	var clients sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	for _, p := range nodes {
		clients.Go(func() { h.runClient(ctx, m.bin, p.home, p.name) })
	}
	awaitSwaps := func() {
		want := h.count() + 3
		eventually(t, "the swaps go on", func() bool { return h.count() >= want })
	}
	signal := func(p *process, s syscall.Signal) {
		if err := p.cmd.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
	}

	for i := range nodes {
		for _, fault := range []string{"kill", "freeze", "stop"} {
			for _, p := range nodes {
				eventually(t, "all nodes vote", func() bool {
					var st api.Status
					p.json(&st, "status")
					return len(st.Voters.Nodes) == 3 && len(st.Voters.Critical) == 0
				})
			}
			awaitSwaps()
			p := nodes[i]
			switch fault {
			case "kill":
				p.kill()
			case "stop":
				p.interrupt()
			case "freeze":
				signal(p, syscall.SIGSTOP)
			}
			awaitSwaps()
			if fault == "freeze" {
				signal(p, syscall.SIGCONT)
			} else {
				nodes[i] = m.startUpdated(p)
			}
		}
	}
	stop()
	clients.Wait()
	if result := porcupine.CheckOperationsTimeout(swapModel, h.operations, waitTimeout); result != porcupine.Ok {
		t.Errorf("the history of %d commands is %s", len(h.operations), result)
	}
}

// TestKeysWaitForTheLastVoter stops two nodes cleanly, and starts only the one that has missed a write.
func TestKeysWaitForTheLastVoter(t *testing.T) {
	m := newMachine(t)
	nodes := m.startMesh("first", "second")
	first, second := nodes[0], nodes[1]
	first.must("kv", "put", "invoice", "7")
	first.shows("first, second; keys stop if first fails", "status")
	second.interrupt()
	first.must("kv", "cas", "invoice", "--old", "7", "--new", "8")
	first.interrupt()

	second = m.startUpdated(second)
	second.fails(1, "(offline: first)", "kv", "cas", "invoice", "--old", "7", "--new", "9")
	second.shows("unavailable without these offline nodes: first", "doctor")
	if out := second.must("member", "remove", "first"); !strings.Contains(out, "any later write that only removed nodes had is lost") {
		t.Errorf("the removal says %q", out)
	}
	if got := second.must("kv", "get", "invoice"); got != "7" {
		t.Errorf("the key is %q", got)
	}
}
