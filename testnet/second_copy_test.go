//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
	"github.com/meshnode/meshnode/testnet"
)

// withSmallSecondStore runs f on two nodes, of which the second has room for 3 MiB of copies. The function "large" runs
// on the first, and writes 5 MiB.
func withSmallSecondStore(t *testing.T, f func(t *testing.T, net *testnet.Net, spec node.JobSpec)) {
	large := func(_ context.Context, _ io.Reader, out, _ io.Writer) error {
		_, err := out.Write(uniqueLines(21, 5*mib))
		return err
	}
	cfg := testnet.Config{Nodes: 3, Absent: map[int]bool{2: true}, Quotas: map[int]int64{1: 4 * mib}}
	cfg.Labels = map[int][]string{0: {"roomy"}}
	cfg.Funcs = map[string]node.Func{"large": large}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		path, _, _ := numbers(t, 1)
		f(t, net, node.JobSpec{Map: function("large"), Inputs: []string{path}, Require: protocol.Require{Labels: []string{"roomy"}}})
	})
}

func TestResultWaitsForItsSecondCopy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*testing.T, *testnet.Net)
		copies int
	}{
		"a node joins":       {func(t *testing.T, net *testnet.Net) { noError(t, net.Restart(t.Context(), 2, testnet.LoseDisk)) }, 2},
		"the full node dies": {func(_ *testing.T, net *testnet.Net) { net.Kill(1) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withSmallSecondStore(t, func(t *testing.T, net *testnet.Net, spec node.JobSpec) {
				job := mustSubmit(t, t.Context(), net.Node(0), spec)
				time.Sleep(time.Minute)
				st, err := net.Node(0).JobStatus(t.Context(), job)
				if st.State != protocol.StateProvisional || !strings.Contains(st.Waiting, "second copy") {
					t.Fatalf("with room for one copy, the job has %+v, %v", st, err)
				}

				c.change(t, net)
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				if _, st := finish(t, ctx, net.Node(0), job); st.Copies != c.copies {
					t.Errorf("the result has %d copies, want %d", st.Copies, c.copies)
				}
			})
		})
	}
}

func TestJobThatAsksForOneCopySucceedsWithIt(t *testing.T) {
	t.Parallel()
	withSmallSecondStore(t, func(t *testing.T, net *testnet.Net, spec node.JobSpec) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		spec.Copies = 1
		finish(t, ctx, net.Node(0), mustSubmit(t, ctx, net.Node(0), spec))
	})
}

// TestThirdCopiesGiveWayToSecondOnes has a result of 6 MiB, and room for 18 MiB of copies, of which the input takes some.
func TestThirdCopiesGiveWayToSecondOnes(t *testing.T) {
	t.Parallel()
	cfg := withFixedIDs(t, withQuotas(3, 8*mib))
	cfg.Slots = 1
	cfg.Funcs = map[string]node.Func{"expand": expand(6)}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		spec := node.JobSpec{Map: function("expand"), Inputs: []string{tempFile(t, uniqueLines(22, mib))}, Split: mib / 32}
		if _, st := finish(t, ctx, net.Node(0), mustSubmit(t, ctx, net.Node(0), spec)); st.Copies != 2 {
			t.Errorf("the result has %d copies, want 2", st.Copies)
		}
	})
}

// TestCopiedRefusesASingleCopy writes a file as a mount does, and flushes it.
func TestCopiedRefusesASingleCopy(t *testing.T) {
	t.Parallel()
	withSmallSecondStore(t, func(t *testing.T, net *testnet.Net, _ node.JobSpec) {
		ctx, tree, content := t.Context(), net.Node(0).Tree(), uniqueLines(23, 5*mib)
		info, err := tree.WriteHere(ctx, node.FileInfo{Path: "/file"}, bytes.NewReader(content))
		noError(t, err)
		for range 2 { // while the file is queued, and afterward
			if err := tree.Copied(ctx, info.CID); !errors.Is(err, storage.ErrFull) {
				t.Fatalf("with room for one copy, got %v", err)
			}
		}

		noError(t, net.Restart(ctx, 2, testnet.LoseDisk))
		converge(t, net)
		noError(t, tree.Copied(ctx, info.CID))
		net.Kill(0)
		wantFile(t, ctx, net.Node(2), "/file", content)
	})
}
