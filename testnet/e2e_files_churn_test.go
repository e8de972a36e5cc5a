//go:build e2e

package testnet_test

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// Each batch restarts a node, which checks all earlier files, so the time grows with the square.
var churnBatches = flag.Int("churn-batches", 24, "batches of 100 files that the long TestFileChurn runs")

// TestFileChurn puts files into the shared tree, reads them in jobs and removes most of them, while
// nodes die and restart. No read fails, the remaining files stay intact, and every node reclaims
// the space of the removed ones.
func TestFileChurn(t *testing.T) {
	t.Parallel()
	batches, batch := 2, 30
	const stays = 10
	if os.Getenv(needs.Long) != "" {
		batches, batch = *churnBatches, 100
	}
	simulate(t, testnet.Config{Nodes: 6, Funcs: map[string]node.Func{"copy": copyFunc}}, func(t *testing.T, net *testnet.Net) {
		ctx, dir := t.Context(), t.TempDir()
		want := map[string]string{}
		for b := range batches {
			from := filepath.Join(dir, fmt.Sprint(b))
			var all bytes.Buffer
			for i := range batch {
				text := bytes.Repeat(fmt.Appendf(nil, "line of %d in %d\n", i, b), 1+i*3)
				name := fmt.Sprintf("%02d", i)
				if err := os.MkdirAll(from, 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(from, name), text, 0o600); err != nil {
					t.Fatal(err)
				}
				all.Write(text)
				if i < stays {
					want[fmt.Sprintf("/%d/%s", b, name)] = string(text)
				}
			}
			victim := b % net.Len()
			user, reader := net.Node((victim+1)%net.Len()), net.Node((victim+2)%net.Len())
			directory := fmt.Sprint("/", b)
			if _, err := user.Tree().Put(ctx, from, directory, node.PutOptions{}, nil); err != nil {
				t.Fatalf("batch %d: %v", b, err)
			}
			job, err := reader.Submit(ctx, node.JobSpec{
				Map: function("copy"), Inputs: []string{node.TreePrefix + directory}, Keep: time.Minute, Expire: 5 * time.Minute,
			}, nil)
			if err != nil {
				t.Fatalf("batch %d: %v", b, err)
			}
			net.Kill(victim)
			if text, _ := finish(t, ctx, reader, job); text != all.String() {
				t.Fatalf("batch %d: a job reads %d bytes of %d", b, len(text), all.Len())
			}
			for i := stays; i < batch; i++ {
				if err := user.Tree().RemovePermanently(ctx, fmt.Sprintf("%s/%02d", directory, i), false); err != nil {
					t.Fatalf("batch %d: %v", b, err)
				}
			}
			if err := net.Restart(ctx, victim, testnet.KeepDisk); err != nil {
				t.Fatal(err)
			}
			converge(t, net)
		}
		time.Sleep(20 * time.Minute) // until the jobs have expired
		for range 2 {
			for i := range net.Len() {
				//lint:ignore SA1019 leases must expire before collection can free blocks
				net.Node(i).EndLeases()
			}
			collectAll(t, ctx, net)
		}
		var kept int64
		for path, text := range want {
			kept += int64(len(text))
			for i := range net.Len() {
				info, err := net.Node(i).Tree().Stat(ctx, path)
				var got bytes.Buffer
				if err == nil {
					err = net.Node(i).Tree().Read(ctx, info, 0, -1, &got)
				}
				if err != nil || got.String() != text {
					t.Fatalf("node %d reads %d bytes of %s, want %d: %v", i, got.Len(), path, len(text), err)
				}
			}
		}
		for i := range net.Len() {
			if st := net.Node(i).Status(); st.Bytes > kept+int64(len(want))*protocol.MaxInline {
				t.Errorf("node %d stores %d bytes, but the remaining files total %d", i, st.Bytes, kept)
			}
		}
	})
}
