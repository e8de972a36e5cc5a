package engine

import (
	"context"
	"crypto/rand"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/executor"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// emit is a task that writes as many random bytes as its input says, after a minute.
func emit(_ context.Context, in io.Reader, out, _ io.Writer) error {
	text, _ := io.ReadAll(in)
	size, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err == nil {
		time.Sleep(time.Minute)
		_, err = io.CopyN(out, rand.Reader, size)
	}
	return err
}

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

func TestOutputWaitEnds(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.Store.SetQuota(1000)
		_, err := n.Store.Add(t.Context(), protocol.CodecRaw, make([]byte, 900))
		must(t, err)
		o := executor.Outcome{Manifest: jobtest.Manifest(1)}
		o.Manifest.Policy.NoBackups = true
		began, notes := time.Now(), 0
		store := n.loop.spans.executor.NewOutputStore(&o, began)
		defer store.Release()
		store.Note = func(string) { notes++ }
		_, err = store.Add(t.Context(), protocol.CodecRaw, make([]byte, 500))
		want := scheduler.OutputWait(o.Manifest, 0, 0)
		if took := time.Since(began); n.loop.spans.executor.Failure(&o.Receipt, err).Code != protocol.NoRoom || took.Round(time.Minute) != want || notes != 1 {
			t.Errorf("after %s and %d notes: %v; want a full store after %s and one note", took, notes, err, want)
		}
	})
}

func TestLogThatDoesNotFitKeepsItsEnd(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.Store.SetQuota(256 << 10)
		got, err := n.Store.Get(t.Context(), n.loop.spans.executor.StoreLog([]byte(strings.Repeat("a line\n", 100_000)+"the end\n")))
		must(t, err)
		if text := string(got); !strings.Contains(text, "were left out") || !strings.HasSuffix(text, "a line\nthe end\n") {
			t.Errorf("the stored log is %q", text)
		}
	})
}
