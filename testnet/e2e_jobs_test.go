//go:build e2e

package testnet_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/examples/wordcount"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestDeaths kills a running job's submitter, its first coordinator and a worker in turn. The job must
// survive the loss of two of three copies at any time.
func TestDeaths(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 9, AllowExec: true})
	input := text(t, t.TempDir(), "in", 40000)
	spec := node.JobSpec{
		Map: node.ProgramSpec{Kind: protocol.Exec, Command: `sleep 0.05; tr -s ' \t' '\n\n' | sed 's/$/\t1/'`},
		Reduce: &node.ProgramSpec{
			Kind: protocol.Exec, Command: `awk -F '\t' '$1 != k { if (NR > 1) print k "\t" n; k = $1; n = 0 } { n += $2 } END { print k "\t" n }'`,
		},
		Inputs: []string{input}, Split: 8 << 10,
	}
	job, err := net.Node(4).Submit(ctx, spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	st, err := net.Node(4).JobStatus(ctx, job)
	if err != nil {
		t.Fatal(err)
	}
	victims := []int{4}
	for _, id := range []peer.ID{st.Stewards[0], worker(st, net)} {
		if i := net.Index(id); i >= 0 && !slices.Contains(victims, i) {
			victims = append(victims, i)
		}
	}
	reader := slices.IndexFunc([]int{0, 1, 2, 3}, func(i int) bool { return !slices.Contains(victims, i) })
	next := 0
	end, err := net.Node(reader).Wait(ctx, job, func(st node.JobStatus) {
		if next < len(victims) && st.Done >= 3*(next+1) {
			net.Kill(victims[next])
			next++
		}
	})
	if err != nil || end.State != protocol.StateFinal {
		t.Fatalf("the job ended %+v, %v", end, err)
	}
	if next == 0 {
		t.Fatal("no node was killed")
	}
	var got, want bytes.Buffer
	if _, err := net.Node(reader).Result(ctx, job, &got); err != nil {
		t.Fatal(err)
	}
	if err := wordcount.Count(&want, wordcount.Files([]string{input})); err != nil {
		t.Fatal(err)
	}
	if got.String() != want.String() {
		t.Fatalf("the count differs from a sequential one: %d bytes, want %d", got.Len(), want.Len())
	}
}

// worker returns a live node that is not one of the job's coordinators.
func worker(st node.JobStatus, net *testnet.Net) peer.ID {
	for _, i := range net.Alive() {
		if id := net.Node(i).ID(); !slices.Contains(st.Stewards, id) {
			return id
		}
	}
	return ""
}
