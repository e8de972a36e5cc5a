//go:build e2e

package testnet_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestWriteHere writes files without waiting for replication. All nodes can read them at once. The
// copies exist when Copied returns or, if the writer dies first, after it restarts.
func TestWriteHere(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 6}, func(t *testing.T, net *testnet.Net) {
		ctx := t.Context()
		tree := net.Node(0).Tree()
		put := func(name, content string) node.FileInfo {
			t.Helper()
			info, err := tree.WriteHere(ctx, node.FileInfo{Path: name}, strings.NewReader(content))
			if err != nil {
				t.Fatal(err)
			}
			return info
		}
		holders := func(reader int, name string) int {
			t.Helper()
			info, err := net.Node(reader).Tree().Stat(ctx, name)
			if err != nil {
				t.Fatal(err)
			}
			all := []node.FileInfo{info}
			if err := net.Node(reader).Tree().FindCopies(ctx, all); err != nil {
				t.Fatal(err)
			}
			return len(all[0].Holders)
		}
		for i := range 50 {
			info := put(fmt.Sprint("/f", i), fmt.Sprint("content ", i%40))
			var got bytes.Buffer
			if err := net.Node(1+i%5).Tree().Read(ctx, info, 0, -1, &got); err != nil || got.String() != fmt.Sprint("content ", i%40) {
				t.Fatalf("another node reads %q, %v", got.String(), err)
			}
		}
		last := put("/last", "the last")
		if err := errors.Join(tree.Rename(ctx, "/last", "/renamed"), tree.Copied(ctx, last.CID)); err != nil {
			t.Fatal(err)
		}
		if got := holders(1, "/renamed"); got < 3 {
			t.Errorf("%d nodes hold the last file after Copied returned", got)
		}
		eventually(t, "replication has finished", func() bool { return net.Node(0).Status().Copying == nil })
		for i := range 50 {
			if got := holders(1, fmt.Sprint("/f", i)); got < 3 {
				t.Errorf("%d nodes hold file %d", got, i)
			}
		}
		put("/alone", strings.Repeat("only here", 1<<20))
		net.Kill(0)
		if got := holders(1, "/alone"); got > 0 {
			t.Errorf("%d nodes already hold the file that the killed node just wrote", got)
		}
		if err := net.Restart(ctx, 0, testnet.KeepDisk); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := holders(1, "/alone"); got < 3 {
			t.Errorf("%d nodes hold the file after its writer restarted", got)
		}
	})
}
