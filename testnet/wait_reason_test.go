//go:build e2e

package testnet_test

import (
	"context"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestEveryNodeReportsWaitReason checks that every node reports why a job is not running, although
// only its coordinators know the reason and most nodes are not coordinators.
func TestEveryNodeReportsWaitReason(t *testing.T) {
	t.Parallel()
	const special = 5 // the only node with the label
	require := protocol.Require{Labels: []string{"rare"}}
	for name, c := range map[string]struct {
		spec node.JobSpec
		busy bool // the only eligible node is busy
		kill bool // the only eligible node dies
		want string
	}{
		"its label is gone": {spec: node.JobSpec{Map: function("hang"), Require: require}, kill: true, want: `the label "rare"`},
		"all are full":      {spec: node.JobSpec{Map: function("quick"), Require: require}, busy: true, want: "lacks free slots"},
		"it pauses":         {spec: node.JobSpec{Map: function("quick"), Split: 1, Policy: protocol.Policy{Delay: time.Hour}}, want: "1h0m0s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := testnet.Config{Nodes: special + 1, Labels: map[int][]string{special: require.Labels}, Funcs: map[string]node.Func{
				"hang":  func(ctx context.Context, _ io.Reader, _, _ io.Writer) error { <-ctx.Done(); return ctx.Err() },
				"quick": func(context.Context, io.Reader, io.Writer, io.Writer) error { return nil },
			}}
			simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
				submit := func(spec node.JobSpec) protocol.CID {
					spec.Inputs = []string{write(t, filepath.Join(t.TempDir(), "in"), []byte("a\nb\n"))}
					job, err := net.Node(0).Submit(t.Context(), spec, nil)
					if err != nil {
						t.Fatal(err)
					}
					return job
				}
				for range 4 {
					if c.busy {
						submit(node.JobSpec{Map: function("hang"), Require: require})
					}
				}
				job := submit(c.spec)
				if c.kill {
					net.Kill(special)
				}
				agree(t, t.Context(), net, job, c.want)
			})
		})
	}
}

// agree waits until all live nodes consistently report the same wait reason for a job, and that
// reason contains want.
func agree(t *testing.T, ctx context.Context, net *testnet.Net, job protocol.CID, want string) {
	t.Helper()
	for deadline, good := time.Now().Add(20*time.Second), 0; good < 10; time.Sleep(50 * time.Millisecond) {
		var reasons []string
		for _, i := range net.Alive() {
			st, err := net.Node(i).JobStatus(ctx, job)
			if err != nil {
				t.Fatal(err)
			}
			reasons = append(reasons, st.Waiting)
		}
		good++
		if !strings.Contains(reasons[0], want) || len(slices.Compact(slices.Clone(reasons))) > 1 {
			good = 0
		}
		if time.Now().After(deadline) {
			t.Fatalf("the nodes report %q, want %q", reasons, want)
		}
	}
}
