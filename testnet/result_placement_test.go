//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// widen emits 70,000 numbered copies of a line. The output spans several blocks, so a node that
// joined the parts by copying would have to read them all.
func widen(_ context.Context, in io.Reader, out, _ io.Writer) error {
	line, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	var wide bytes.Buffer
	for i := range 70_000 {
		fmt.Fprintf(&wide, "%s %d\n", bytes.TrimSpace(line), i)
	}
	_, err = out.Write(wide.Bytes())
	return err
}

// TestNoNodeHoldsTheWholeResult checks that each part of a result is on three of nine nodes, and no
// node holds all of it. Every node can read the result, and so can another job after two nodes die.
//
// It runs in virtual time. On a starved machine, copies become overdue, and the coordinator then asks
// the same few nodes for all of them.
func TestNoNodeHoldsTheWholeResult(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 9, Funcs: map[string]node.Func{"widen": widen, "copy": copyFunc}}, checkResultPlacement)
}

func checkResultPlacement(t *testing.T, net *testnet.Net) {
	const parts = 12
	ctx := t.Context()
	path, lines, split := numbers(t, parts)
	var want bytes.Buffer
	for line := range bytes.Lines([]byte(lines)) {
		if err := widen(ctx, bytes.NewReader(line), &want, nil); err != nil {
			t.Fatal(err)
		}
	}
	job, err := net.Node(0).Submit(ctx, node.JobSpec{Map: function("widen"), Inputs: []string{path}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	st, err := net.Node(0).Wait(ctx, job, nil)
	if err != nil || st.State != protocol.StateFinal || st.Copies != 3 {
		t.Fatalf("the job ended %+v, %v", st, err)
	}
	if all := net.Node(1).Holders(ctx, st.Root); len(all) > 0 {
		t.Errorf("%d nodes hold all of the result", len(all))
	}
	for i := range net.Len() {
		var got bytes.Buffer
		if err := net.Node(i).Cat(ctx, st.Root, &got); err != nil || !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Fatalf("node %d reads %d bytes, want %d: %v", i, got.Len(), want.Len(), err)
		}
	}
	for _, i := range []int{2, 3} {
		net.Kill(i)
	}
	job, err = net.Node(4).Submit(ctx, node.JobSpec{Map: function("copy"), Inputs: []string{st.Root.String()}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if text, end := finish(t, ctx, net.Node(5), job); text != want.String() {
		t.Errorf("a job that reads the result returned %d bytes, want %d: %+v", len(text), want.Len(), end)
	}
}
