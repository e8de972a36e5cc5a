//go:build e2e

package testnet_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestPartialViewIsAnError cuts one node off from a region that is too large for it to hold all names.
func TestPartialViewIsAnError(t *testing.T) {
	const nodes = 18
	runOffline(t, nodes, func(m offline) {
		t, ctx := m.t, m.t.Context()
		var want []string
		for i := range 12 {
			m.put(0, fmt.Sprintf("/d%d/f", i), "x")
			want = append(want, fmt.Sprintf("/d%d/f=x", i))
		}
		time.Sleep(time.Minute) // nodes drop the buckets that they held while the region was small
		m.split(m.others(0), []int{0})
		var wg sync.WaitGroup
		errs := make([]error, len(want)+2)
		for i := range want {
			wg.Go(func() { _, errs[i] = m.tree(0).Stat(ctx, fmt.Sprintf("/d%d/f", i)) })
		}
		wg.Go(func() { _, errs[len(want)] = m.net.Node(0).KV().List(ctx, "") })
		wg.Go(func() {
			_, errs[len(want)+1] = m.net.Node(0).Submit(ctx, node.JobSpec{Map: function("copy"), Inputs: []string{"mesh:/"}}, nil)
		})
		wg.Wait()
		for i, err := range errs {
			if refused := errors.Is(err, node.ErrUnreachable) && strings.Contains(err.Error(), "node-"); !refused && (err != nil || i >= len(want)) {
				t.Errorf("operation %d returned %v, want the answer or the names of offline nodes", i, err)
			}
		}
		m.net.Heal()
		m.settle(m.all())
		m.expect(want...)
	})
}

// TestContendedSaves has connected nodes write the same names at once. Plain overwrites must leave no
// conflict file, exactly one conditional create must win, and stale saves must all be kept.
func TestContendedSaves(t *testing.T) {
	runOffline(t, 5, func(m offline) {
		t, ctx := m.t, m.t.Context()
		for i := range m.nodes { // uneven links make rounds of Paxos overlap in many ways
			for j := range i {
				m.net.SlowLink(i, j, testnet.Link{Latency: time.Duration(1+(3*i+7*j)%9) * time.Millisecond, Jitter: 4 * time.Millisecond})
			}
		}
		const rounds = 6
		var mu sync.Mutex
		want := map[string]string{"/plain": "/plain=last"}
		var wg sync.WaitGroup
		for i := range m.nodes {
			wg.Go(func() {
				for round := range rounds {
					text, once := fmt.Sprint(i, ".", round), fmt.Sprint("/once", round)
					write := func(name string, base *node.Base) error {
						_, err := m.tree(i).WriteHere(ctx, node.FileInfo{Path: name, Base: base}, strings.NewReader(text))
						return err
					}
					won := write(once, &node.Base{Strict: true})
					if err := errors.Join(write("/plain", nil), write("/stale", &node.Base{})); err != nil || won != nil && !errors.Is(won, node.ErrChanged) {
						t.Errorf("node %d: %v, %v", i, won, err)
					}
					mu.Lock()
					if want[text] = "/stale~=" + text; won == nil {
						want[once+text] = once + "=" + text
					}
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		m.put(0, "/plain", "last")
		_, err := m.tree(0).Write(ctx, node.FileInfo{Path: "/stale", Base: &node.Base{}}, strings.NewReader("last"))
		m.must(err)
		m.settle(m.all())
		if got := len(want) - 1 - rounds*len(m.nodes); got != rounds {
			t.Errorf("%d conditional creates of %d names succeeded", got, rounds)
		}
		m.expect(append(slices.Collect(maps.Values(want)), "/stale=last")...)
	})
}
