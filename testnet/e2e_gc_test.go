//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestCollectionKeepsResults checks that collection keeps a finished job's result and removes its
// intermediate data. The maps are slow, because only the costly shuffles of a long job are stored.
func TestCollectionKeepsResults(t *testing.T) {
	t.Parallel()
	slow := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		time.Sleep(15 * time.Second)
		return widen(ctx, in, out, log)
	}
	simulate(t, testnet.Config{Nodes: 5, Funcs: map[string]node.Func{"widen": slow, "copy": copyFunc}}, func(t *testing.T, net *testnet.Net) {
		ctx := t.Context()
		path, _, split := numbers(t, 8)
		reduce := function("copy")
		job, err := net.Node(0).Submit(ctx, node.JobSpec{Map: function("widen"), Reduce: &reduce, Inputs: []string{path}, Split: split}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if st, err := net.Node(0).Wait(ctx, job, nil); err != nil || st.State != protocol.StateFinal {
			t.Fatalf("the job ended %+v, %v", st, err)
		}
		var want bytes.Buffer
		if _, err := net.Node(1).Result(ctx, job, &want); err != nil || want.Len() == 0 {
			t.Fatalf("the result: %d bytes, %v", want.Len(), err)
		}
		bytesStored := func() (n int64) {
			for i := range 5 {
				n += net.Node(i).Status().Bytes
			}
			return n
		}
		before := bytesStored()
		for range 2 {
			collectAll(t, ctx, net)
			for i := range 5 {
				var got bytes.Buffer
				if _, err := net.Node(i).Result(ctx, job, &got); err != nil || !bytes.Equal(got.Bytes(), want.Bytes()) {
					t.Fatalf("node %d reads %d bytes of the result after a collection, %v", i, got.Len(), err)
				}
			}
		}
		t.Logf("%d bytes before, %d after; the result has %d", before, bytesStored(), want.Len())
		// Each part is on three replicas, on the node that produced it, and, on a busy machine, on one
		// more node that received a hedged request. The nodes also store manifests and logs.
		if after := bytesStored(); after > 5*int64(want.Len())+1<<20 || after > before-int64(want.Len())/2 {
			t.Errorf("%d bytes before collection, %d after: intermediate data was not removed", before, after)
		}
	})
}

// TestRepair checks that a pinned file soon has three copies again after its holders die.
func TestRepair(t *testing.T) {
	t.Parallel() // it mostly waits
	net, ctx := start(t, testnet.Config{Nodes: 7})
	path, content := largeFile(t, 2)
	added, err := net.Node(0).Add(ctx, path, nil)
	if err != nil {
		t.Fatal(err)
	}
	alive := map[int]bool{1: true, 2: true, 3: true, 4: true, 5: true, 6: true}
	for round := range 2 {
		ids, killed := net.Node(0).Holders(ctx, added.CID), 0
		for i := range alive {
			if killed < 2 && strings.Contains(fmt.Sprint(ids), net.Node(i).ID().String()) {
				net.Kill(i)
				delete(alive, i)
				killed++
			}
		}
		converge(t, net)
		var got bytes.Buffer
		if err := net.Node(0).Cat(ctx, added.CID, &got); err != nil || !bytes.Equal(got.Bytes(), content) {
			t.Fatalf("round %d: read %d bytes, %v", round, got.Len(), err)
		}
		eventually(t, "three nodes hold it again", func() bool { return len(net.Node(0).Holders(ctx, added.CID)) >= 3 })
	}
}

// TestConflictingFilesAreBothKept writes a file on both sides of a partition. After healing, the
// later version has the name and the other is a conflict file next to it.
func TestConflictingFilesAreBothKept(t *testing.T) {
	t.Parallel() // it mostly waits
	net, ctx := start(t, testnet.Config{Nodes: 6})
	write := func(i int, name, content string) {
		t.Helper()
		if _, err := net.Node(i).Tree().Write(ctx, node.FileInfo{Path: name, Mode: 0o644}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	write(0, "/notes.txt", "before")
	write(0, "/same", "before")
	halve(t, net)
	write(0, "/notes.txt", "left")
	write(1, "/same", "alike")
	write(4, "/same", "alike")
	write(3, "/alone", "right")
	write(5, "/notes.txt", "right, later")
	net.Heal()
	converge(t, net)
	want := fmt.Sprint(map[string]string{"/alone": "right", "/notes.txt": "right, later", "/notes conflict .txt": "left", "/same": "alike"})
	contents := func(i int) string {
		all, err := net.Node(i).Tree().List(ctx, "/")
		if err != nil {
			return err.Error()
		}
		got := map[string]string{}
		for _, info := range all {
			var b bytes.Buffer
			if err := net.Node(i).Tree().Read(ctx, info, 0, -1, &b); err != nil {
				return err.Error()
			}
			name := info.Path
			if before, _, cut := strings.Cut(name, ".conflict-"); cut {
				name = before + " conflict " + filepath.Ext(info.Path)
			}
			got[name] = b.String()
		}
		return fmt.Sprint(got)
	}
	for i := range 6 {
		got := ""
		defer func() {
			if t.Failed() {
				t.Logf("node %d has %s", i, got)
			}
		}()
		eventually(t, "both are there", func() bool { got = contents(i); return got == want })
	}
	for i := range 6 {
		//lint:ignore SA1019 leases must expire before collection can free blocks
		net.Node(i).EndLeases()
	}
	collectAll(t, ctx, net)
	if got := contents(2); got != want {
		t.Errorf("after a collection: %s", got)
	}
}

// TestLargeMeshAsksTheDHT checks that a lookup in a large mesh queries only the providers listed in
// the DHT, not every node.
func TestLargeMeshAsksTheDHT(t *testing.T) {
	net, ctx := start(t, testnet.Config{Nodes: 25})
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("found"), 0o600); err != nil {
		t.Fatal(err)
	}
	added, err := net.Node(3).Add(ctx, path, nil)
	if err != nil {
		t.Fatal(err)
	}
	asked := func() int64 { return net.Node(20).Status().Sent["held"] }
	eventually(t, "a lookup queries few nodes", func() bool {
		before := asked()
		holders, err := net.Node(20).Find(ctx, added.CID)
		if err != nil || len(holders) == 0 {
			t.Fatalf("%d nodes have it, %v", len(holders), err)
		}
		return asked()-before <= protocol.DefaultCopies+1
	})
	for i, s := range net.States() { // kill one of the providers listed in the DHT
		if i != 20 && s.Life == testnet.Running && slices.Contains(net.Node(20).Holders(ctx, added.CID), net.Node(i).ID()) {
			net.Kill(i)
			break
		}
	}
	var got bytes.Buffer
	if err := net.Node(20).Cat(ctx, added.CID, &got); err != nil || got.String() != "found" {
		t.Errorf("after a holder died, read %q, %v", got.String(), err)
	}
}
