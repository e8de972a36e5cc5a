package testnet_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"testing"

	"github.com/meshnode/meshnode/internal/data/bundlefile"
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
