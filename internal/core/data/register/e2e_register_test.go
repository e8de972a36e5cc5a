//go:build e2e

package register

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
)

// Each member appends to the value. A read must have every append that was confirmed before it began,
// and must be a prefix of the final value.
func TestAppendsAreLinearizable(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) { appendUnderFaults(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func appendUnderFaults(t *testing.T, rnd *rand.Rand) {
	m := start(t, 4)
	var mu sync.Mutex
	var confirmed []byte
	var seen [][]byte
	var refused []string
	for round := range 12 {
		var wg sync.WaitGroup
		for i, s := range m.services {
			m.Member(i).Clock.SetOffset(time.Duration(rnd.IntN(120)) * time.Second)
			wg.Go(func() {
				for try := range 3 {
					mu.Lock()
					before := confirmed
					mu.Unlock()
					version, value, err := s.Read(t.Context(), m.id)
					if err != nil {
						continue
					}
					if !bytes.HasPrefix(value, before) {
						t.Errorf("read %q after %q was confirmed", value, before)
					}
					word := fmt.Sprintf("<%d %d %d>", round, i, try)
					next := append(slices.Clone(value), word...)
					_, err = s.Swap(t.Context(), m.id, version, next)
					mu.Lock()
					if seen = append(seen, value); err == nil {
						seen, confirmed = append(seen, next), slices.MaxFunc([][]byte{confirmed, next}, bytes.Compare)
					} else if !errors.Is(err, api.ErrMaybe) {
						refused = append(refused, word)
					}
					mu.Unlock()
				}
			})
		}
		time.Sleep(time.Duration(rnd.IntN(30000)) * time.Microsecond)
		order := rnd.Perm(4)
		cut := rnd.IntN(3)
		m.Net.Partition(order[:cut], order[cut:])
		wg.Wait()
		m.Net.Heal()
		m.Restart(order[0])
	}
	_, final, err := m.services[0].Read(t.Context(), m.id)
	if count := bytes.Count(final, []byte("<")); err != nil || count < 12 {
		t.Fatalf("%d appends, %v", count, err)
	}
	for _, value := range seen {
		if !bytes.HasPrefix(final, value) {
			t.Errorf("%q is not a prefix of %q", value, final)
		}
	}
	for _, word := range refused {
		if bytes.Contains(final, []byte(word)) {
			t.Errorf("the failed append %s took effect", word)
		}
	}
}
