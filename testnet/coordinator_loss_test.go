//go:build e2e

package testnet_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestSmallJobOutlivesAllItsCopies kills the submitter and all coordinators of a job whose input is so
// small that only they store it. Surviving this is not guaranteed, but it works because the workers
// have cached the input and prefetched the remaining pages of splits.
func TestSmallJobOutlivesAllItsCopies(t *testing.T) {
	t.Parallel()
	cfg := testnet.Config{Nodes: 7, Slots: 4, Brisk: true, Funcs: map[string]node.Func{"slow": slowCopy}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		path, want, split := numbers(t, 4*protocol.SplitsPerPage)
		job, err := net.Node(0).Submit(t.Context(), node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2500 * time.Millisecond)
		st, err := net.Node(0).JobStatus(t.Context(), job)
		if err != nil {
			t.Fatal(err)
		}
		for _, i := range net.Alive() {
			if i == 0 || slices.Contains(st.Stewards, net.Node(i).ID()) {
				net.Kill(i)
			}
		}
		time.Sleep(time.Minute)
		left := net.Node(net.Alive()[0])
		if st, err = left.JobStatus(t.Context(), job); err != nil || st.State != protocol.StateFinal {
			t.Fatalf("the job is %s with %d of %d tasks: %s, %v", st.State, st.Done, st.Total, st.Waiting, err)
		}
		var got bytes.Buffer
		if _, err := left.Result(t.Context(), job, &got); err != nil || got.String() != want {
			t.Errorf("got %d bytes of %d, %v", got.Len(), len(want), err)
		}
	})
}
