//go:build e2e

package engine

import (
	"crypto/rand"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestOutputWaitsForSpace fills the store while an at-most-once task runs. The job can succeed only
// if that run's output is kept.
func TestOutputWaitsForSpace(t *testing.T) {
	const quota = 4 << 20
	for name, c := range map[string]struct {
		size    int
		fullFor time.Duration
		failure string
	}{
		"an inline result":      {size: 100, fullFor: 3 * time.Minute},
		"a large result":        {size: 2 << 20, fullFor: 3 * time.Minute},
		"larger than the store": {size: 2 * quota, failure: "larger than the whole store"},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *testNode) {
				n.Store.SetQuota(quota)
				spec := jobtest.Spec(t, "emit@1", strconv.Itoa(c.size)+"\n")
				spec.Policy.Once = true
				job, err := n.submit.Submit(t.Context(), spec, nil)
				must(t, err)
				time.Sleep(30 * time.Second)
				if c.fullFor > 0 {
					for size := 1 << 20; size >= 64; size /= 2 {
						for err = nil; err == nil; {
							ballast := make([]byte, size)
							_, _ = rand.Read(ballast) // never fails
							_, err = n.Store.Add(t.Context(), protocol.CodecRaw, ballast)
						}
					}
					time.Sleep(c.fullFor)
					n.Store.SetQuota(2 * quota)
				}
				time.Sleep(time.Minute)
				var end *protocol.Fact
				n.inLoop(t, func(_ time.Time, l *loop) { end = l.jobs[job].plan.Ended() })
				if end == nil || (end.Kind == protocol.Final) != (c.failure == "") || !strings.Contains(end.Text, c.failure) {
					t.Errorf("the job ended with %+v, want the failure %q", end, c.failure)
				}
			})
		})
	}
}
