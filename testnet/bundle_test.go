//go:build e2e

package testnet_test

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"testing"
	"testing/fstest"

	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// In a mesh with more nodes than copies, a changed bundle must go to the nodes that have its blocks.
func TestChangedFileSetGoesToTheSameNodes(t *testing.T) {
	t.Parallel()
	const nodes, size = 7, 1 << 20
	block := func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
		<-ctx.Done()
		return ctx.Err()
	}
	cfg := testnet.Config{Nodes: nodes, Brisk: true, AllowExec: true, Funcs: map[string]node.Func{"block": block}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		path, _, _ := numbers(t, 1)
		endless := mustSubmit(t, t.Context(), net.Node(0), node.JobSpec{Map: function("block"), Inputs: []string{path}})
		unchanged := make([]byte, size)
		_, _ = rand.Read(unchanged) // never fails
		for run := range byte(4) {
			var stream bytes.Buffer
			set := bundlefile.NewEncoder(&stream)
			for _, member := range [][]byte{{run}, unchanged} {
				_, _ = set.Add(bytes.NewReader(member)) // a Buffer never fails
			}
			_ = set.Flush()
			root, release, err := net.Node(0).StoreBundle(t.Context(), &stream)
			if err != nil {
				t.Fatal(err)
			}
			// The job never starts, so only its copies store anything.
			mustSubmit(t, t.Context(), net.Node(0), node.JobSpec{
				Stages: []node.StageSpec{{
					Name: "each", Inputs: []string{root.String()}, Pieces: [][]node.Piece{{{0, 1 + size}}},
					Steps: []node.ProgramSpec{{Kind: protocol.Exec, Command: "true", Errands: true}},
				}},
				After: []protocol.CID{endless},
			})
			release()
		}
		var stored int64
		for i := range nodes {
			stored += net.Node(i).Status().Bytes
		}
		if stored/size != protocol.DefaultCopies {
			t.Errorf("the mesh stores %d bytes for a file of %d", stored, size)
		}
	})
}

// A node whose store fills up in the middle of a file set must still return all of it.
func TestFileSetIsExportedThroughAFullStore(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	cfg := testnet.Config{Nodes: 2, Brisk: true, Quotas: map[int]int64{1: 2 * size}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		files := fstest.MapFS{}
		for _, name := range []string{"a", "b", "c", "d"} {
			files[name] = &fstest.MapFile{Data: make([]byte, size), Mode: 0o644}
			_, _ = rand.Read(files[name].Data) // never fails
		}
		var sent bytes.Buffer
		archive := tar.NewWriter(&sent)
		if err := errors.Join(archive.AddFS(files), archive.Close()); err != nil {
			t.Fatal(err)
		}
		root, release, err := net.Node(0).StoreFileSet(t.Context(), &sent)
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		var exported bytes.Buffer
		if err := net.Node(1).ExportFileSet(t.Context(), root, &exported); err != nil {
			t.Fatal(err)
		}
		for name, file := range files {
			if !bytes.Contains(exported.Bytes(), file.Data) {
				t.Errorf("the export lacks the content of %s", name)
			}
		}
		if stored := net.Node(1).Status().Bytes; stored > 2*size {
			t.Errorf("a node with a quota of %d bytes stores %d", 2*size, stored)
		}
	})
}

func TestNodeHoldsOnlyWhatItStores(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 2, Brisk: true}, func(t *testing.T, net *testnet.Net) {
		var sent bytes.Buffer
		archive := tar.NewWriter(&sent)
		if err := errors.Join(archive.AddFS(fstest.MapFS{"f": {Data: []byte("text"), Mode: 0o644}}), archive.Close()); err != nil {
			t.Fatal(err)
		}
		root, unstore, err := net.Node(0).StoreFileSet(t.Context(), &sent)
		if err != nil {
			t.Fatal(err)
		}
		hold := func(i int, want bool) (release func()) {
			t.Helper()
			held, release, err := net.Node(i).HoldStored(t.Context(), []protocol.CID{root, protocol.NewCID(protocol.CodecRaw, []byte("none"))})
			if err != nil || held[0] != want || held[1] {
				t.Fatalf("node %d: got %v and %v, want %t and false", i, held, err, want)
			}
			return release
		}
		collect := func() {
			t.Helper()
			if _, err := net.Node(0).Collect(t.Context(), node.CollectOptions{All: true}); err != nil {
				t.Fatal(err)
			}
		}

		hold(1, false)()
		release := hold(0, true)
		unstore()
		collect()
		hold(0, true)()
		release()
	})
}
