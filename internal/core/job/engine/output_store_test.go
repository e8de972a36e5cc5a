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
		if took := time.Since(began); n.loop.spans.executor.Failure(&o, err).Code != protocol.NoRoom || took.Round(time.Minute) != want || notes != 1 {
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
