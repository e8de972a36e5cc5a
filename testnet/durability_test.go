//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestLastCopiesAreReplicated kills one node after another, each time waiting for repair first. The
// last node has the added file, the finished job and its result.
func TestLastCopiesAreReplicated(t *testing.T) {
	t.Parallel()
	const nodes = 5
	net, ctx := start(t, testnet.Config{Nodes: nodes, Funcs: map[string]node.Func{"copy": copyFunc}})
	path, content := largeFile(t, 1)
	added, err := net.Node(0).Add(ctx, path, nil)
	if err != nil {
		t.Fatal(err)
	}
	input, want, split := numbers(t, 40)
	job, err := net.Node(1).Submit(ctx, node.JobSpec{Map: function("copy"), Inputs: []string{input}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := net.Node(1).Wait(ctx, job, nil); err != nil {
		t.Fatal(err)
	}
	for next := range nodes - 1 {
		eventually(t, "the next victim holds no last copy", func() bool {
			//lint:ignore SA1019 the test must know when this node holds no last copy
			return len(net.Node(next).OnlyHere(ctx)) == 0
		})
		net.Kill(next)
	}
	var file, result bytes.Buffer
	if err := net.Node(nodes-1).Cat(ctx, added.CID, &file); err != nil || !bytes.Equal(file.Bytes(), content) {
		t.Errorf("the last node reads %d bytes of the file: %v", file.Len(), err)
	}
	if _, err := net.Node(nodes-1).Result(ctx, job, &result); err != nil || result.String() != want {
		t.Errorf("the last node reads %d bytes of the result: %v", result.Len(), err)
	}
}

// TestOneNodeWithoutRoom fills one of two nodes. A file or a job that would get one copy is refused unless it asks
// for one. Such a job completes correctly on the other node even if tasks fail on the full one.
func TestOneNodeWithoutRoom(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 2, Funcs: map[string]node.Func{"copy": copyFunc}, Quotas: map[int]int64{1: 1}})
	path, _ := largeFile(t, 2)
	if added, err := net.Node(0).Add(ctx, path, nil); !errors.Is(err, api.ErrDiskFull) {
		t.Errorf("added %+v, %v", added, err)
	}
	if info, err := net.Node(0).Tree().Write(ctx, node.FileInfo{Path: "/piped"}, strings.NewReader("data")); !errors.Is(err, api.ErrDiskFull) {
		t.Errorf("wrote %+v, %v", info, err)
	}
	if _, err := net.Node(0).Tree().Write(ctx, node.FileInfo{Path: "/piped", Copies: 1}, strings.NewReader("data")); err != nil {
		t.Errorf("with one copy: %v", err)
	}

	input, want, split := numbers(t, 20)
	spec := node.JobSpec{Map: function("copy"), Inputs: []string{input}, Split: split}
	if _, err := net.Node(0).Submit(ctx, spec, nil); err == nil || !strings.Contains(err.Error(), "only one node has room") {
		t.Errorf("a job has the error %v", err)
	}
	spec.Copies = 1
	job, err := net.Node(0).Submit(ctx, spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	st, err := net.Node(0).Wait(ctx, job, nil)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if _, err := net.Node(0).Result(ctx, job, &out); err != nil || out.String() != want || st.Copies != 1 {
		t.Errorf("%d bytes of %d with %d copies: %v", out.Len(), len(want), st.Copies, err)
	}
}

// TestNoJobHasOnlyFullCoordinators submits jobs of which two in three would rank a full node as their only coordinator.
func TestNoJobHasOnlyFullCoordinators(t *testing.T) {
	t.Parallel()
	cfg := testnet.Config{Nodes: 3, Funcs: map[string]node.Func{"copy": copyFunc}, Quotas: map[int]int64{1: 1, 2: 1}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		input, want, split := numbers(t, 2)
		spec := node.JobSpec{Map: function("copy"), Inputs: []string{input}, Split: split, Copies: 1}
		if job, err := net.Node(0).Submit(ctx, spec, nil); err == nil { // the nodes may not have reported yet
			finish(t, ctx, net.Node(0), job)
		} else if !strings.Contains(err.Error(), "would coordinate it are full") {
			t.Error(err)
		}

		time.Sleep(10 * time.Second)
		for range 8 {
			if got, _ := finish(t, ctx, net.Node(0), mustSubmit(t, ctx, net.Node(0), spec)); got != want {
				t.Errorf("the result is %q, want %q", got, want)
			}
		}
	})
}

func TestFullNodeFollowsAJob(t *testing.T) {
	t.Parallel()
	cfg := testnet.Config{Nodes: 3, Brisk: true, Funcs: map[string]node.Func{"copy": copyFunc}, Quotas: map[int]int64{2: 100 << 10}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		const lines, tasks = 200_000, 4
		ctx, full := t.Context(), net.Node(2)
		path, want, lineSize := numbers(t, lines)
		job := mustSubmit(t, ctx, net.Node(0), node.JobSpec{Map: function("copy"), Inputs: []string{path}, Split: lineSize * lines / tasks, Copies: 2})
		parts := make([]strings.Builder, tasks)
		_, err := full.Follow(ctx, job, "", func(d node.TaskDone) error { return full.Cat(ctx, d.Result, &parts[d.Index]) })
		got := ""
		for i := range parts {
			got += parts[i].String()
		}
		if err != nil || got != want {
			t.Errorf("the parts have %d bytes of %d: %v", len(got), len(want), err)
		}
	})
}
