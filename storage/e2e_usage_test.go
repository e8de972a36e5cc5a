//go:build e2e

package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestCollectWithConcurrentWriters imports and reads files during continuous collections. No held
// or guarded file may lose a block.
func TestCollectWithConcurrentWriters(t *testing.T) {
	s := open(t, t.TempDir())
	src := t.TempDir()
	ctx, stop := context.WithCancel(t.Context())
	var group, collector sync.WaitGroup
	collector.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if _, err := s.Collect(ctx, Kept{}, CollectOptions{All: i%2 == 0, MinAge: time.Nanosecond}); err != nil && ctx.Err() == nil {
				t.Error(err)
			}
		}
	})
	for w := range 4 {
		group.Go(func() {
			for round := range 8 {
				path := filepath.Join(src, fmt.Sprint(w))
				if err := os.WriteFile(path, dagtest.Noise(uint64(w+round%3), 3<<20), 0o600); err != nil {
					t.Error(err)
				}
				importAndRead(t, s, path, round%2 == 0)
			}
		})
	}
	group.Wait()
	stop()
	collector.Wait()
	checkStore(t, s)
	collect(t, s, Kept{}, CollectOptions{All: true})
	wantBlocks(t, s)
}

// TestCollectAbortsOnOverrun exceeds the limits on usage tracking.
func TestCollectAbortsOnOverrun(t *testing.T) {
	s := open(t, t.TempDir())
	c := rawBlock(t, s, 1, 100)
	collect(t, s, Kept{}, soon)
	for i := range maxAsked + 1 {
		s.usage.touchDAG(raw(fmt.Append(nil, i)))
	}
	equal(t, "removed", collect(t, s, Kept{}, soon).Blocks, 0)
	equal(t, "candidates", len(s.usage.candidates), 1)

	s.usage.begin()
	s.usage.mu.Lock()
	for i := range maxTouched + 1 {
		s.usage.remember(digest{byte(i), byte(i >> 8), byte(i >> 16)})
	}
	s.usage.mu.Unlock()
	_, _, err := s.usage.claim([]protocol.CID{c}, func(digest) bool { return false })
	if !errors.Is(err, errOverrun) {
		t.Fatalf("got %v", err)
	}
	s.usage.end(false)
	equal(t, "candidates", len(s.usage.candidates), 0)
}
