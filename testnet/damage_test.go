//go:build e2e

package testnet_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// disks damages and inspects the block files of a mesh's nodes.
type disks struct {
	t   *testing.T
	dir string
}

func (d disks) files(i int) []string {
	d.t.Helper()
	files, err := filepath.Glob(filepath.Join(d.dir, fmt.Sprintf("node-%02d", i), "store", "blocks", "*", "*.data"))
	noError(d.t, err)
	return files
}

const rot = "\x00rot"

// rot overwrites the start of every block file of some nodes.
func (d disks) rot(nodes ...int) {
	d.t.Helper()
	for _, i := range nodes {
		for _, path := range d.files(i) {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			noError(d.t, err)
			_, err = f.WriteString(rot)
			noError(d.t, errors.Join(err, f.Close()))
		}
	}
}

// wantIntact checks that each of some nodes has so many block files, and that none of them has rotted.
func (d disks) wantIntact(when string, want int, nodes ...int) {
	d.t.Helper()
	for _, i := range nodes {
		intact := 0
		for _, path := range d.files(i) {
			data, err := os.ReadFile(path)
			noError(d.t, err)
			if !strings.HasPrefix(string(data), rot) {
				intact++
			}
		}
		if intact != want {
			d.t.Fatalf("%s: node %d has %d intact blocks, want %d", when, i, intact, want)
		}
	}
}

// TestDamageIsRepaired damages a file's copies in various ways. Each node has all of it.
func TestDamageIsRepaired(t *testing.T) {
	t.Parallel()
	for _, spread := range []bool{false, true} {
		dir := t.TempDir()
		simulate(t, testnet.Config{Nodes: 3, Dir: dir}, func(t *testing.T, net *testnet.Net) {
			ctx, d, content := t.Context(), disks{t, dir}, uniqueLines(11, 2*mib+mib/2)
			local, o := tempFile(t, content), node.PutOptions{Spread: spread, Force: true}
			_, err := net.Node(0).Tree().Put(ctx, local, "/file", o, nil)
			noError(t, err)
			blocks := len(d.files(0))
			settle := func(when string, short bool) {
				t.Helper()
				time.Sleep(8 * time.Second)
				if text := net.Node(2).Short(ctx).Text(); (text != "") != short {
					t.Fatalf("spread=%t, %s: the shortage is %q", spread, when, text)
				}
				if !short {
					d.wantIntact(when, blocks, 0, 1, 2)
				}
			}
			settle("at first", false)

			time.Sleep(time.Minute) // until the store has recorded that its copies are complete
			net.Kill(1)             // which closes the store cleanly
			for _, path := range d.files(1) {
				noError(t, os.Remove(path))
			}
			noError(t, net.Restart(ctx, 1, testnet.KeepDisk))
			settle("after files were deleted from a stopped node", false)

			d.rot(1)
			wantFile(t, ctx, net.Node(1), "/file", content)
			settle("after a read found damage", false)

			for _, path := range d.files(1) {
				noError(t, os.Remove(path))
			}
			wantFile(t, ctx, net.Node(1), "/file", content)
			settle("after a read found files missing", false)

			d.rot(0, 1, 2)
			_, err = net.Node(0).Tree().Put(ctx, local, "/file", o, nil)
			noError(t, err)
			d.wantIntact("after a forced put", blocks, 0, 1, 2)
			settle("after a forced put", false)

			d.rot(0, 1, 2)
			info, err := net.Node(0).Tree().Stat(ctx, "/file")
			noError(t, err)
			if net.Node(0).Tree().Read(ctx, info, 0, -1, io.Discard) == nil {
				t.Fatal("a file without an intact copy was read")
			}
			settle("without an intact copy", true)
			_, err = net.Node(1).Add(ctx, local, nil)
			noError(t, err)
			settle("after the file was added", false)
		})
	}
}

// TestDrainVerifiesCopies leaves the only intact copy of a file on the node that drains.
func TestDrainVerifiesCopies(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	simulate(t, testnet.Config{Nodes: 3, Dir: dir}, func(t *testing.T, net *testnet.Net) {
		ctx, d := t.Context(), disks{t, dir}
		for i, name := range []string{"/whole", "/spread"} {
			_, err := net.Node(0).Tree().Put(ctx, tempFile(t, uniqueLines(12+i, mib+mib/2)), name, node.PutOptions{Spread: i == 1}, nil)
			noError(t, err)
		}
		d.rot(1, 2)
		st, err := net.Node(0).Drain(ctx, node.DrainOptions{Stay: true}, nil)
		if err != nil || st.Copies != 2 || st.Verified < 2*st.Bytes {
			t.Errorf("the drain ended %+v, %v", st, err)
		}
		d.wantIntact("after the drain", len(d.files(0)), 1, 2)
	})
}

// TestDrainAfterSegmentsHaveMoved leaves the only intact copies on a node that merely caches some of them.
// The node that joined last has none of the whole file, and may first ask for a damaged copy.
func TestDrainAfterSegmentsHaveMoved(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	simulate(t, testnet.Config{Nodes: 4, Dir: dir}, func(t *testing.T, net *testnet.Net) {
		ctx, d := t.Context(), disks{t, dir}
		net.Kill(3)
		time.Sleep(time.Minute)
		for i, size := range []int{mib, 12 * mib} {
			o := node.PutOptions{Spread: i == 1}
			_, err := net.Node(0).Tree().Put(ctx, tempFile(t, uniqueLines(14+i, size)), fmt.Sprint("/file", i), o, nil)
			noError(t, err)
		}
		noError(t, net.Restart(ctx, 3, testnet.KeepDisk))
		time.Sleep(2 * time.Minute)
		d.rot(1, 2, 3)
		if st, err := net.Node(0).Drain(ctx, node.DrainOptions{Stay: true}, nil); err != nil {
			t.Errorf("the drain ended %+v, %v", st, err)
		}
		d.wantIntact("after the drain", len(d.files(0)), 1, 2, 3)
	})
}

// TestDrainOntoFullNodes has room for three copies of a file on four nodes, but on three only within their reserves.
// A node may rank for any share of the segments, so the write must fit even if two nodes get all of them.
func TestDrainOntoFullNodes(t *testing.T) {
	t.Parallel()
	simulate(t, withQuotas(4, 16*mib), func(t *testing.T, net *testnet.Net) {
		ctx, n := t.Context(), net.Node(3)
		_, err := net.Node(0).Tree().Put(ctx, tempFile(t, uniqueLines(14, 14*mib)), "/big", node.PutOptions{}, nil)
		noError(t, err)
		st, err := n.Drain(ctx, node.DrainOptions{}, nil)
		if !errors.Is(err, node.ErrNotDrained) || !strings.Contains(err.Error(), "the missing copies take") || st.Lacking == 0 {
			t.Fatalf("the drain ended %+v, %v", st, err)
		}
		if !st.Resumed || st.Left || n.Draining() {
			t.Errorf("the node is not back in service: %+v", st)
		}
		if st, err := n.Drain(ctx, node.DrainOptions{Force: true}, nil); err != nil || !st.Left || st.Short == 0 {
			t.Errorf("the forced drain ended %+v, %v", st, err)
		}
	})
}

// TestMoveCopiesNothing renames files and their directory while a holder is off.
func TestMoveCopiesNothing(t *testing.T) {
	t.Parallel()
	simulate(t, withQuotas(4, 64*mib), func(t *testing.T, net *testnet.Net) {
		ctx, tree := t.Context(), net.Node(0).Tree()
		noError(t, tree.Mkdir(ctx, "/a", 0o755, false))
		contents := map[string][]byte{"spread": uniqueLines(15, 6*mib)}
		for i := range 6 {
			contents[fmt.Sprint("whole", i)] = uniqueLines(16+i, 10_000)
		}
		for name, content := range contents {
			_, err := tree.Put(ctx, tempFile(t, content), "/a/"+name, node.PutOptions{Spread: name == "spread"}, nil)
			noError(t, err)
		}
		net.Kill(3)
		time.Sleep(30 * time.Second)
		before := storedBytes(net)
		for name := range contents {
			noError(t, tree.Rename(ctx, "/a/"+name, "/a/new-"+name))
		}
		noError(t, tree.Rename(ctx, "/a", "/b"))
		time.Sleep(10 * time.Second)
		if after := storedBytes(net); after != before {
			t.Errorf("the nodes had %d bytes, and have %d after the moves", before, after)
		}
		collectAll(t, ctx, net)
		for name, content := range contents {
			wantFile(t, ctx, net.Node(1), "/b/new-"+name, content)
		}
		if s := segmentsOf(t, ctx, net.Node(1), "/b/new-spread"); s.Copies != 2 {
			t.Errorf("the segments are %+v", s)
		}
	})
}

// TestRemovedFileIsNoShortage lets one holder collect the pieces of a removed file before the others do.
func TestRemovedFileIsNoShortage(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 3}, func(t *testing.T, net *testnet.Net) {
		ctx, tree := t.Context(), net.Node(0).Tree()
		_, err := tree.Put(ctx, tempFile(t, uniqueLines(30, 3*mib)), "/file", node.PutOptions{Spread: true}, nil)
		noError(t, err)
		noError(t, tree.RemovePermanently(ctx, "/file", false))
		_, err = net.Node(1).Collect(ctx, node.CollectOptions{All: true})
		noError(t, err)
		time.Sleep(20 * time.Second)
		if text := net.Node(0).Short(ctx).Text(); text != "" {
			t.Errorf("the shortage is %q", text)
		}
	})
}

// TestRemovedJobIsNoShortage has too few nodes for the copies of a result.
func TestRemovedJobIsNoShortage(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 2, Funcs: map[string]node.Func{"slow": slowCopy}}, func(t *testing.T, net *testnet.Net) {
		ctx, n := t.Context(), net.Node(0)
		path, _, split := numbers(t, 2)
		job, err := n.Submit(ctx, node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
		noError(t, err)
		_, err = n.Wait(ctx, job, nil)
		noError(t, err)
		time.Sleep(20 * time.Second)
		before := n.Short(ctx)
		_, err = n.RemoveJob(ctx, job)
		noError(t, err)
		time.Sleep(10 * time.Second)
		if after := n.Short(ctx); before.Results != 1 || after.Results != 0 {
			t.Errorf("the shortage went from %+v to %+v", before, after)
		}
	})
}
