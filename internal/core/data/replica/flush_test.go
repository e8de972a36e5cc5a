package replica_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

func TestCopiesCountOnlyOnceFlushed(t *testing.T) {
	job := protocol.NewCID(protocol.CodecDagCBOR, []byte("job"))
	for name, c := range map[string]struct {
		job             protocol.CID
		broken          int // the node whose flushes fail, or -1
		copies, flushed int
	}{
		"inputs":                  {job: job, broken: -1, copies: 3, flushed: 3},
		"a holder cannot flush":   {job: job, broken: 1, flushed: 2},
		"the source cannot flush": {job: job, broken: 0, flushed: 2},
		"a file":                  {broken: -1, copies: 3, flushed: 3},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				var root protocol.CID
				var durable [3]atomic.Bool // the node held root when it was last flushed
				_, nodes := start(t, len(durable), func(n *node) {
					if n.Index == 0 {
						root = n.Write(strings.Repeat("input", 1<<10))
					}
					n.Serve().SetFlush(func() error {
						if n.Index == c.broken {
							return errors.New("input/output error")
						}
						held := n.Holds(root)
						time.Sleep(3 * time.Second) // a busy disk
						durable[n.Index].Store(held)
						return nil
					})
				})

				p := replica.Placement{Key: "key", Roots: []protocol.CID{root}, Copies: 3, For: c.job, Until: time.Now().Add(time.Hour)}
				copies, err := nodes[0].Replicas.Place(t.Context(), p)
				flushed := 0
				for i := range durable {
					if durable[i].Load() {
						flushed++
					}
				}
				if copies != c.copies || flushed != c.flushed || (err == nil) != (c.broken < 0) {
					t.Errorf("got %d copies, of which %d are flushed, want %d and %d: %v", copies, flushed, c.copies, c.flushed, err)
				}
			})
		})
	}
}
