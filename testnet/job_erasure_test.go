//go:build e2e

package testnet_test

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/residue"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// wantResidue checks whether any node below dir has a marker.
func wantResidue(t *testing.T, dir, marker string, want bool) {
	t.Helper()
	time.Sleep(time.Second) // until the stores are idle
	places, err := residue.Find(dir, marker)
	if err != nil || len(places) > 0 != want {
		t.Fatalf("the marker is in %q, want it found: %v; %v", places, want, err)
	}
}

func removeJob(t *testing.T, n *node.Node, job protocol.CID) {
	t.Helper()
	if _, err := n.RemoveJob(t.Context(), job); err != nil {
		t.Fatal(err)
	}
}

func restartNodes(t *testing.T, net *testnet.Net, disk testnet.Disk, nodes ...int) {
	t.Helper()
	for _, i := range nodes {
		if err := net.Restart(t.Context(), i, disk); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(3 * time.Minute)
}

// The key of a call has the call's manifest, and a memo has a small result. No user collects the garbage.
func TestNodesEraseRemovedJobsByThemselves(t *testing.T) {
	echo := call.Define("echo@1", func(_ context.Context, s string) (string, error) { return s, nil })
	funcs := call.Funcs(echo)
	funcs["copy@1"] = copyFunc
	dir, marker := t.TempDir(), rand.Text()
	input := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(input, []byte(marker+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	simulate(t, testnet.Config{Nodes: 5, Dir: dir, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		ctx, n := t.Context(), net.Node(0)
		submitCall := func(item string) protocol.CID {
			job, err := echo.Submit(ctx, n, item, call.Key("key"))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := job.Wait(ctx); err != nil || got != item {
				t.Fatalf("the call has returned %q, %v; want %q", got, err, item)
			}
			id, _ := protocol.ParseCID(job.ID) // the removal would fail
			return id
		}
		keyed := submitCall(marker)
		spec := node.JobSpec{Map: function("copy@1"), Inputs: []string{input}, Mode: protocol.Strict, Policy: protocol.Policy{Memo: true}}
		memoized, err := n.Submit(ctx, spec, nil)
		if err != nil {
			t.Fatal(err)
		}
		finish(t, ctx, n, memoized)
		wantResidue(t, dir, marker, true)

		net.Kill(4)
		time.Sleep(time.Minute)
		removeJob(t, n, keyed)
		removeJob(t, n, memoized)
		time.Sleep(time.Hour)
		restartNodes(t, net, testnet.KeepDisk, 4)
		time.Sleep(2 * time.Hour)
		wantResidue(t, dir, marker, false)
		submitCall("the key is free")
	})
}

// A node goes offline while a job is open. It returns after all the job's other holders were replaced.
func TestReturningNodeDoesNotReviveErasedJob(t *testing.T) {
	var runs atomic.Int64
	slow := call.Define("slow@1", func(ctx context.Context, s string) (string, error) {
		runs.Add(1)
		select {
		case <-time.After(time.Minute):
		case <-ctx.Done():
		}
		return s, ctx.Err()
	})
	dir, marker := t.TempDir(), rand.Text()
	contact := map[int][]string{3: {protocol.RoleSubmit, protocol.RoleAdmin}} // through which it finds the new nodes
	simulate(t, testnet.Config{Nodes: 4, Dir: dir, Funcs: call.Funcs(slow), Roles: contact}, func(t *testing.T, net *testnet.Net) {
		ctx := t.Context()
		job, err := slow.Submit(ctx, net.Node(0), marker)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		net.Kill(2)
		if _, err := job.Wait(ctx); err != nil {
			t.Fatal(err)
		}
		id, _ := protocol.ParseCID(job.ID) // the removal would fail
		removeJob(t, net.Node(0), id)
		time.Sleep(2 * time.Minute) // for the short leases of the submission
		collectAll(t, ctx, net)
		for i := range 2 {
			net.Kill(i)
			restartNodes(t, net, testnet.LoseDisk, i)
		}
		wantResidue(t, dir, marker, true)

		before := runs.Load()
		restartNodes(t, net, testnet.KeepDisk, 2)
		collectAll(t, ctx, net)
		wantResidue(t, dir, marker, false)
		if runs.Load() != before {
			t.Error("the job has run again")
		}
		for i := range net.Len() {
			if _, err := net.Node(i).JobStatus(ctx, id); !errors.Is(err, node.ErrUnknownJob) {
				t.Errorf("the status on node %d: %v", i, err)
			}
		}
	})
}
