//go:build e2e

package testnet_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestManySmallFiles puts several batches of files of mixed sizes, with one copy each, so that the
// reader must fetch most of them from other nodes.
func TestManySmallFiles(t *testing.T) {
	t.Parallel()
	const files, directories = 600, 1 + 5 + 5*7
	net, ctx := start(t, testnet.Config{Nodes: 3})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	in, out := t.TempDir(), filepath.Join(t.TempDir(), "out")
	name := func(i int) string { return fmt.Sprintf("%d/%d/%d", i%5, i%7, i) }
	content := func(i int) []byte { // some are empty, some are equal, and some are too large for a batch
		if i%100 == 99 {
			return bytes.Repeat([]byte{byte(i)}, 70<<10)
		}
		return bytes.Repeat([]byte(name(i%500)), i%50*20)
	}
	var total int64
	for i := range files {
		path := filepath.Join(in, name(i))
		check(os.MkdirAll(filepath.Dir(path), 0o755))
		check(os.WriteFile(path, content(i), 0o644))
		total += int64(len(content(i)))
	}
	var reported int64
	progress := func(done, of int64) {
		if done < reported || of != total {
			t.Errorf("progress went from %d to %d of %d; the total is %d", reported, done, of, total)
		}
		reported = done
	}
	wantAll := func(what string, got node.Transferred, err error) {
		t.Helper()
		if err != nil || got.Files != files || got.Folders != directories || got.Bytes != total || reported != total {
			t.Fatalf("%s: %+v, %v, with progress up to %d of %d bytes", what, got, err, reported, total)
		}
		reported = 0
	}
	writer, reader := net.Node(0).Tree(), net.Node(2).Tree()
	got, err := writer.Put(ctx, in, "/many", node.PutOptions{Copies: 1}, progress)
	wantAll("put", got, err)
	got, err = reader.Get(ctx, "/many", out, false, progress)
	wantAll("get", got, err)
	for i := range files {
		if data, err := os.ReadFile(filepath.Join(out, name(i))); err != nil || !bytes.Equal(data, content(i)) {
			t.Errorf("%s has %d bytes (%v), want the %d that were put", name(i), len(data), err, len(content(i)))
		}
	}

	check(os.WriteFile(filepath.Join(in, name(files-1)), []byte("changed"), 0o644))
	got, err = writer.Put(ctx, in, "/many", node.PutOptions{Copies: 1, Force: true}, nil)
	if err != nil || got.Files != 1 || got.Skipped != files-1 {
		t.Errorf("a forced put after one change: %+v, %v", got, err)
	}
	got, err = reader.Get(ctx, "/many", out, true, nil)
	if err != nil || got.Files != 1 || got.Skipped != files-1 {
		t.Errorf("a forced get after one change: %+v, %v", got, err)
	}
}
