//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// briefCopy returns a function that copies its input after a moment, and counts its runs.
func briefCopy(runs *atomic.Int64) map[string]node.Func {
	return map[string]node.Func{"copy": func(_ context.Context, in io.Reader, out, _ io.Writer) error {
		runs.Add(1)
		time.Sleep(20 * time.Millisecond)
		_, err := io.Copy(out, in)
		return err
	}}
}

// runVerified copies lines on a mesh. It fails the test unless both the result and the tasks that
// were streamed are right.
func runVerified(t *testing.T, net *testnet.Net, tasks int, policy protocol.Policy) node.JobStatus {
	t.Helper()
	path, want, split := numbers(t, tasks)
	n := net.Node(0)
	job, err := n.Submit(t.Context(), node.JobSpec{Map: function("copy"), Inputs: []string{path}, Split: split, Policy: policy}, nil)
	if err != nil {
		t.Fatal(err)
	}
	streamed := make([][]byte, tasks)
	if _, err := n.Follow(t.Context(), job, "", func(d node.TaskDone) error { streamed[d.Index] = d.Content; return nil }); err != nil {
		t.Fatal(err)
	}
	st, err := n.Wait(t.Context(), job, nil)
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if _, err := n.Result(t.Context(), job, &got); err != nil || got.String() != want {
		t.Fatalf("the result is %q, %v", got.String(), err)
	}
	if got := string(bytes.Join(streamed, nil)); got != want {
		t.Fatalf("the streamed results are %q", got)
	}
	return st
}

func TestVerifyAcceptsNoWrongResult(t *testing.T) {
	t.Parallel()
	for _, share := range []float64{0.1, 1} {
		t.Run(fmt.Sprint(share), func(t *testing.T) {
			simulate(t, testnet.Config{Nodes: 5, Bad: 1, BadShare: share, Funcs: briefCopy(new(atomic.Int64))}, func(t *testing.T, net *testnet.Net) {
				// The bad node runs about 40 tasks of a job, and may get them all right.
				for range 10 {
					if st := runVerified(t, net, 100, protocol.Policy{Verify: 2}); len(st.Distrusted) > 0 {
						if !slices.Equal(st.Distrusted, []peer.ID{net.Node(4).ID()}) {
							t.Errorf("the outvoted nodes are %v", st.Distrusted)
						}
						return
					}
				}
				t.Error("the bad node was never outvoted")
			})
		})
	}
}

func TestSpotCheckCost(t *testing.T) {
	t.Parallel()
	const tasks = 200
	var runs atomic.Int64
	simulate(t, testnet.Config{Nodes: 5, Funcs: briefCopy(&runs)}, func(t *testing.T, net *testnet.Net) {
		st := runVerified(t, net, tasks, protocol.Policy{SpotCheck: 0.05})
		t.Logf("%d receipts for %d tasks; %d runs of the program for %d inputs", st.Executions, st.Total, runs.Load(), tasks)
		checked := st.Executions - st.Total // which leaves out the final concat, if the sample has it
		if 100*checked < 5*tasks || 100*checked > 8*tasks || 100*runs.Load() > 108*tasks {
			t.Error("a spot check of 5% must cost from 5% to 8%")
		}
	})
}

// TestSpotCheckReplacesWrongResults uses a sample so large that it cannot miss the bad node.
func TestSpotCheckReplacesWrongResults(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 5, Bad: 1, Funcs: briefCopy(new(atomic.Int64))}, func(t *testing.T, net *testnet.Net) {
		if st := runVerified(t, net, 100, protocol.Policy{SpotCheck: 0.7}); !slices.Equal(st.Distrusted, []peer.ID{net.Node(4).ID()}) {
			t.Errorf("the outvoted nodes are %v", st.Distrusted)
		}
	})
}

func TestUnverifiableJobs(t *testing.T) {
	t.Parallel()
	funcs := map[string]node.Func{"random": func(_ context.Context, _ io.Reader, out, _ io.Writer) error {
		_, err := fmt.Fprintln(out, rand.Text())
		return err
	}}
	simulate(t, testnet.Config{Nodes: 3, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		path, _, split := numbers(t, 4)
		submit := func(policy protocol.Policy) (protocol.CID, error) {
			return net.Node(0).Submit(t.Context(), node.JobSpec{Map: function("random"), Inputs: []string{path}, Split: split, Policy: policy}, nil)
		}
		for _, p := range []protocol.Policy{
			{Verify: 1}, {Verify: 6}, {SpotCheck: 2}, {Verify: 2, SpotCheck: 0.1}, {Verify: 2, Once: true}, {SpotCheck: 0.1, Memo: true},
		} {
			if _, err := submit(p); !errors.Is(err, node.ErrInput) {
				t.Errorf("the policy %+v: %v", p, err)
			}
		}
		if _, err := submit(protocol.Policy{Verify: 4}); !errors.Is(err, node.ErrNoCapableNode) || !strings.Contains(err.Error(), "only 3 can run it") {
			t.Errorf("a quorum of 4 on 3 nodes: %v", err)
		}
		for _, p := range []protocol.Policy{{Verify: 2}, {SpotCheck: 0.4}} { // two of five tasks, so not only the concatenation
			job, err := submit(p)
			if err != nil {
				t.Fatal(err)
			}
			if st, _ := net.Node(0).Wait(t.Context(), job, nil); st.State != protocol.StateFailed || !strings.Contains(st.Error, "not deterministic") {
				t.Errorf("with %+v, the job is %s: %s", p, st.State, st.Error)
			}
		}
	})
}
