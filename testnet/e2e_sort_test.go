//go:build e2e

package testnet_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// sortedSize is enough for a result to be spread.
const sortedSize = 66 * mib

var eightNodes = testnet.Config{Nodes: 8, Slots: 1, Link: testnet.Link{Latency: time.Millisecond, Bandwidth: 125e6}}

// spreadSort stores lines that do not compress as a spread file. It returns a job that sorts them, and its result.
// A stable sort compares only their first bytes.
func spreadSort(t *testing.T, net *testnet.Net, size int, stable bool) (spec node.JobSpec, want []byte) {
	t.Helper()
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	content = bytes.ReplaceAll(content, []byte("\n"), []byte("n"))
	lines := slices.Collect(slices.Chunk(content, 1000))
	for _, line := range lines {
		line[0] = 'a' + line[0]%26
		line[len(line)-1] = '\n'
	}
	_, err := net.Node(0).Tree().Put(t.Context(), tempFile(t, content), "/in", node.PutOptions{Spread: true}, nil)
	noError(t, err)
	collectAll(t, t.Context(), net)

	options, compare := []string{}, bytes.Compare
	if stable {
		options = []string{"-s", "-k1.1,1.1"}
		compare = func(a, b []byte) int { return bytes.Compare(a[:1], b[:1]) }
	}
	slices.SortStableFunc(lines, compare)
	sorting := flow.Sorting{Name: "sort", Source: node.StageSpec{Inputs: []string{"mesh:/in"}}, Partitions: 8, Bytes: int64(size)}
	spec.Stages, err = flow.SortLines(sorting, options)
	noError(t, err)
	return spec, bytes.Join(lines, nil)
}

// wantTraffic checks the bytes that all nodes send during f, for each byte of sortedSize.
func wantTraffic(t *testing.T, net *testnet.Net, what string, limit float64, f func()) {
	t.Helper()
	before := sentBytes(net)
	f()
	got := float64(sentBytes(net)-before) / sortedSize
	t.Logf("%s sent %.2f bytes for each byte", what, got)
	if got > limit {
		t.Errorf("want at most %.2f", limit)
	}
}

func TestResultStaysWhereItWasMade(t *testing.T) {
	t.Parallel()
	simulate(t, eightNodes, func(t *testing.T, net *testnet.Net) {
		ctx, n := t.Context(), net.Node(0)
		spec, want := spreadSort(t, net, sortedSize, false)
		wantTraffic(t, net, "the sort into the tree", 3.3, func() {
			job := mustSubmit(t, ctx, n, spec)
			_, err := n.Wait(ctx, job, nil)
			noError(t, err)
			_, err = n.Tree().NameResult(ctx, job, "/out", false)
			noError(t, err)
			_, err = n.RemoveJob(ctx, job)
			noError(t, err)
		})
		noError(t, n.Tree().RemovePermanently(ctx, "/in", false))
		net.Kill(2)
		noError(t, net.Restart(ctx, 2, testnet.KeepDisk))
		noError(t, net.Converge(ctx))
		wantTraffic(t, net, "a rename and repair", 0.03, func() {
			noError(t, net.Node(1).Tree().Rename(ctx, "/out", "/sorted"))
			time.Sleep(time.Minute)
		})
		wantTraffic(t, net, "a job that reads it", 0.1, func() {
			count := flow.Count("count", node.StageSpec{Inputs: []string{"mesh:/sorted"}, Unordered: true})
			job := mustSubmit(t, ctx, n, node.JobSpec{Stages: count})
			if got := sumOf(outputOf(t, ctx, n, job)); got != bytes.Count(want, []byte("\n")) {
				t.Errorf("counted %d lines", got)
			}
			_, err := n.RemoveJob(ctx, job)
			noError(t, err)
		})
		collectAll(t, ctx, net)

		net.Kill(3)
		net.Kill(4)
		wantFile(t, ctx, n, "/sorted", want)
		time.Sleep(12 * time.Minute)
		if s := segmentsOf(t, ctx, n, "/sorted"); s.Copies != 3 {
			t.Errorf("after repair, the segments are %+v", s)
		}
		noError(t, net.Restart(ctx, 3, testnet.KeepDisk))
		noError(t, net.Restart(ctx, 4, testnet.KeepDisk))
		time.Sleep(3 * time.Minute)
		collectAll(t, ctx, net)
		if s := segmentsOf(t, ctx, n, "/sorted"); s.Copies != 3 || storedBytes(net) > 3*sortedSize+4*mib {
			t.Errorf("after the nodes have returned, %d MiB are stored as %+v", storedBytes(net)/mib, s)
		}

		noError(t, n.Tree().RemovePermanently(ctx, "/sorted", false))
		time.Sleep(15 * time.Minute) // until the substitutes of those nodes have handed the name back
		collectAll(t, ctx, net)
		if left := storedBytes(net); left > mib {
			t.Errorf("%d bytes remain of the removed file", left)
		}
	})
}

func TestAttachedSortIsReadBeforeItIsCopied(t *testing.T) {
	t.Parallel()
	simulate(t, eightNodes, func(t *testing.T, net *testnet.Net) {
		ctx, n := t.Context(), net.Node(0)
		spec, want := spreadSort(t, net, sortedSize, false)
		spec.Attached = true
		var st node.JobStatus
		var got bytes.Buffer
		wantTraffic(t, net, "the sort and its reader", 2.1, func() {
			job := mustSubmit(t, ctx, n, spec)
			for i := 0; i < 1000 && !st.Root.Defined(); i++ {
				time.Sleep(50 * time.Millisecond)
				st, _ = n.JobStatus(ctx, job)
			}
			_, err := n.Result(ctx, job, &got)
			noError(t, err)
		})

		_, err := n.Wait(ctx, st.Job, nil)
		noError(t, err)
		net.Kill(0)
		net.Kill(1)
		if !bytes.Equal(got.Bytes(), want) || outputOf(t, ctx, net.Node(2), st.Job) != string(want) {
			t.Error("the result is wrong")
		}
	})
}

// TestSortSurvivesTwoFailures kills two nodes at random moments between a job's commit and its entry in the tree.
func TestSortSurvivesTwoFailures(t *testing.T) {
	t.Parallel()
	seeds, size := 2, 18*mib
	if os.Getenv("MESHNODE_TEST_LONG") != "" {
		seeds, size = 24, sortedSize
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, eightNodes, func(t *testing.T, net *testnet.Net) {
				ctx, rng := t.Context(), rand.New(rand.NewPCG(uint64(seed), 0))
				spec, want := spreadSort(t, net, size, seed%4 == 1)
				job, nodes := mustSubmit(t, ctx, net.Node(0), spec), rng.Perm(8)
				undisturbed := time.Duration(size/mib) * 10 * time.Millisecond
				killed := make(chan struct{})
				go func() {
					defer close(killed)
					time.Sleep(time.Duration(rng.Int64N(int64(undisturbed))))
					net.Kill(nodes[0])
					time.Sleep(time.Duration(rng.Int64N(int64(undisturbed / 4))))
					net.Kill(nodes[1])
				}()

				n := net.Node(nodes[2])
				_, err := n.Wait(ctx, job, nil)
				t.Logf("%d nodes were alive at the job's end", len(net.Alive()))
				if err == nil {
					_, err = n.Tree().NameResult(ctx, job, "/out", false)
				}
				<-killed
				noError(t, err)
				noError(t, net.Converge(ctx))
				wantFile(t, ctx, net.Node(nodes[3]), "/out", want)
			})
		})
	}
}
