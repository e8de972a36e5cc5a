package unixfs

import (
	"bytes"
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// distant delays each Get and records the peak number of concurrent calls.
type distant struct {
	dag.Getter
	takes time.Duration

	mu         sync.Mutex
	open, most int
}

func (d *distant) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	d.count(1)
	defer d.count(-1)
	time.Sleep(d.takes)
	return d.Getter.Get(ctx, c)
}

func (d *distant) count(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open += n
	d.most = max(d.most, d.open)
}

func TestReadAheadAdaptsToLatency(t *testing.T) {
	m, data := newMemory(), dagtest.Noise(1, 60*2*smallLeaf)
	root := chunked(t, m, data, 2*smallLeaf)
	for name, c := range map[string]struct {
		takes         time.Duration
		readers, most int
	}{
		"near":         {time.Millisecond, 1, readAhead},
		"far":          {600 * time.Millisecond, 1, readAhead + farAhead},
		"a full line":  {5 * time.Second, 1, readAhead},
		"many readers": {600 * time.Millisecond, 10, 10*readAhead + farAhead},
	} {
		synctest.Test(t, func(t *testing.T) {
			source := &distant{Getter: m, takes: c.takes}
			var files []*File
			for range c.readers {
				f, err := NewFile(t.Context(), source, root)
				ok(t, err)
				files = append(files, f)
			}
			var readers sync.WaitGroup
			for _, f := range files {
				readers.Go(func() {
					if got, err := io.ReadAll(f); err != nil || !bytes.Equal(got, data) {
						t.Errorf("%s: read %d bytes, %v", name, len(got), err)
					}
				})
			}
			readers.Wait()
			if source.most > c.most || source.most < c.most-readAhead { // some fetches end at the instant that others begin
				t.Errorf("%s: %d fetches at once, not %d", name, source.most, c.most)
			}
		})
	}
}
