//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// slowly makes a function take two seconds, so that a job of several tasks outlasts the delay of its commit.
func slowly(f node.Func) node.Func {
	return func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		time.Sleep(2 * time.Second)
		return f(ctx, in, out, log)
	}
}

// expand writes its input so many times, each time differently.
func expand(times int) node.Func {
	return func(_ context.Context, in io.Reader, out, _ io.Writer) error {
		text, err := io.ReadAll(in)
		for i := 0; i < times && err == nil; i++ {
			_, err = out.Write(bytes.ReplaceAll(text, []byte("z"), []byte{'A' + byte(i)}))
		}
		return err
	}
}

// usageOf adds up the use of all stores. It checks that the owners account for every byte.
func usageOf(t *testing.T, net *testnet.Net) (sum node.StoreUsage) {
	t.Helper()
	all := net.Node(net.Alive()[0]).StoreUsage(t.Context())
	for _, i := range net.Alive() {
		u := all[slices.IndexFunc(all, func(u node.StoreUsage) bool { return u.Node == net.Node(i).ID() })]
		if stored := net.Node(i).Status().Bytes; u.Used() != stored {
			t.Fatalf("node %d stores %d bytes, and explains them as %+v", i, stored, u)
		}
		sum.Files += u.Files
		sum.Jobs += u.Jobs
		sum.Writes += u.Writes
		sum.Caches += u.Caches
	}
	return sum
}

func TestJobOnAFileLargerThanTheStore(t *testing.T) {
	t.Parallel()
	cfg := withQuotas(1, 4*mib)
	cfg.Slots, cfg.Funcs = 1, map[string]node.Func{"count": slowly(countWords)}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		ctx, content := t.Context(), uniqueLines(11, 9*mib)
		job := mustSubmit(t, ctx, net.Node(0), node.JobSpec{Map: function("count"), Inputs: []string{tempFile(t, content)}, Split: mib, Attached: true})
		time.Sleep(12 * time.Second)
		if st, err := net.Node(0).JobStatus(ctx, job); err != nil || !st.Uncommitted || !strings.Contains(st.CommitError, "no room") {
			t.Errorf("the job does not say that it is uncommitted: %+v, %v", st, err)
		}
		if got, want := sumOf(outputOf(t, ctx, net.Node(0), job)), 3*bytes.Count(content, []byte("\n")); got != want || storedBytes(net) > mib {
			t.Errorf("counted %d words, want %d; the store has %d bytes", got, want, storedBytes(net))
		}
	})
}

// TestJobNearTheSizeOfTheMesh has 3 MiB of input in a mesh of 24 MiB. The first result fits only if the job
// sheds the copies of both its parts and its input, so it has no second copy. The second result does not fit at all.
func TestJobNearTheSizeOfTheMesh(t *testing.T) {
	t.Parallel()
	cfg := withQuotas(3, 8*mib)
	cfg.Slots, cfg.Funcs = 1, map[string]node.Func{"fits": expand(6), "overflows": expand(9)}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
		defer cancel()
		content := uniqueLines(12, 3*mib)
		spec := node.JobSpec{Map: function("fits"), Inputs: []string{tempFile(t, content)}, Split: mib / 16}
		job := mustSubmit(t, ctx, net.Node(0), spec)
		st, err := net.Node(1).Wait(ctx, job, nil)
		if st.State != protocol.StateFailed || !strings.Contains(st.Error, "--partial") {
			t.Fatalf("with room for one copy of its result, the job has %+v, %v", st, err)
		}
		collectAll(t, ctx, net)
		var out bytes.Buffer
		_, _ = net.Node(1).Follow(ctx, job, "", func(d node.TaskDone) error { return net.Node(1).Cat(ctx, d.Result, &out) })
		if out.Len() != 6*len(content) {
			t.Fatalf("the failed job has kept %d bytes of its result, want %d", out.Len(), 6*len(content))
		}
		if u := usageOf(t, net); u.Jobs < int64(7*len(content)) {
			t.Errorf("the stores hold %+v", u)
		}
		_, err = net.Node(0).RemoveJob(ctx, job)
		noError(t, err)

		spec.Map = function("overflows")
		st, err = net.Node(0).Wait(ctx, mustSubmit(t, ctx, net.Node(0), spec), nil)
		if !strings.HasPrefix(st.Error, "not enough space") || !strings.Contains(st.Error, "3.0 MiB") {
			t.Fatalf("got %q, %v; want a lack of space with the amounts", st.Error, err)
		}
		time.Sleep(15 * time.Second)
		if stored := storedBytes(net); stored > mib {
			t.Errorf("the failed job still takes %d bytes: %+v", stored, usageOf(t, net))
		}
	})
}

// TestRepairLeavesTheReserve loses a node whose copies the others have no room for. Segments are placed by
// the nodes' IDs, and a few sets of IDs would let the first write fill one node.
func TestRepairLeavesTheReserve(t *testing.T) {
	t.Parallel()
	const quota = 16 * mib
	simulate(t, withFixedIDs(t, withQuotas(4, quota)), func(t *testing.T, net *testnet.Net) {
		ctx, tree := t.Context(), net.Node(0).Tree()
		_, err := tree.Put(ctx, tempFile(t, uniqueLines(13, 21*mib)), "/big", node.PutOptions{Spread: true, Copies: 2}, nil)
		noError(t, err)
		collectAll(t, ctx, net)
		before := map[int]int64{}
		for i := range 3 {
			before[i] = net.Node(i).Status().Bytes
		}
		net.Kill(3)
		time.Sleep(30 * time.Second)
		copied := false
		for i := range 3 {
			stored := net.Node(i).Status().Bytes
			copied = copied || stored > before[i]
			if stored > max(before[i], quota*3/4) {
				t.Errorf("repair has taken node %d from %d to %d bytes", i, before[i], stored)
			}
		}
		if !copied {
			t.Error("repair has copied nothing")
		}
		if _, err := tree.Put(ctx, tempFile(t, uniqueLines(14, 2*mib)), "/small", node.PutOptions{Copies: 1}, nil); err != nil {
			t.Errorf("a user's write does not get the reserve: %v", err)
		}
	})
}

// TestJobKeepsTheCopiesThatItReports replaces a job's stored inputs, and loses two nodes.
func TestJobKeepsTheCopiesThatItReports(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 4, Funcs: map[string]node.Func{"count": countWords}}, func(t *testing.T, net *testnet.Net) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		content, tree := uniqueLines(15, 8*mib), net.Node(0).Tree()
		for i := range 4 {
			noError(t, net.Node(i).Pause(ctx, 0))
		}
		submit := func(name string, content []byte, o node.PutOptions) protocol.CID {
			_, err := tree.Put(ctx, tempFile(t, content), name, o, nil)
			noError(t, err)
			spec := node.JobSpec{Map: function("count"), Inputs: []string{"mesh:" + name}, Policy: protocol.Policy{WaitForNode: true}}
			job := mustSubmit(t, ctx, net.Node(0), spec)
			noError(t, tree.RemovePermanently(ctx, name, false))
			if st, err := net.Node(2).JobStatus(ctx, job); err != nil || st.Copies != o.Copies {
				t.Errorf("a job on %d copies reports %d: %v", o.Copies, st.Copies, err)
			}
			return job
		}
		submit("/single", uniqueLines(16, 2*mib), node.PutOptions{Copies: 1})
		job := submit("/spread", content, node.PutOptions{Copies: 3, Spread: true})
		collectAll(t, ctx, net)
		net.Kill(0)
		net.Kill(1)
		noError(t, net.Node(2).Resume(ctx))
		if got, want := sumOf(outputOf(t, ctx, net.Node(2), job)), 3*bytes.Count(content, []byte("\n")); got != want {
			t.Errorf("counted %d words, want %d", got, want)
		}
	})
}

// TestFailedWritesLeaveNothing fails writes after their copies have been placed.
func TestFailedWritesLeaveNothing(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 4, Funcs: map[string]node.Func{"count": countWords}})
	tree, content := net.Node(0).Tree(), uniqueLines(17, 3*mib)
	path := tempFile(t, content)
	wantNothing := func(what string, err, want error) {
		t.Helper()
		if stored := storedBytes(net); !errors.Is(err, want) || stored > mib/16 {
			t.Errorf("%s: got %v, want %v; %d bytes are left: %+v", what, err, want, stored, usageOf(t, net))
		}
	}
	for _, spread := range []bool{false, true} {
		o := node.PutOptions{Spread: spread}
		_, err := tree.Put(ctx, path, "/typo/file", o, func(int64, int64) { t.Error("the file is read for a missing folder") })
		wantNothing("a put into a missing folder", err, fs.ErrNotExist)

		noError(t, tree.Mkdir(ctx, "/folder", 0o755, false))
		_, err = tree.Put(ctx, path, "/folder/file", o, func(int64, int64) { _ = tree.Remove(ctx, "/folder", false) })
		wantNothing("a put into a folder that is removed", err, fs.ErrNotExist)

		noError(t, tree.Mkdir(ctx, "/folder", 0o755, false))
		remove := readHook(func() { noError(t, tree.Remove(ctx, "/folder", false)) })
		_, err = tree.Write(ctx, node.FileInfo{Path: "/folder/file", Spread: spread}, io.MultiReader(bytes.NewReader(content), remove))
		wantNothing("a stream into a folder that is removed", err, fs.ErrNotExist)
	}
	spec := node.JobSpec{Map: function("count"), Inputs: []string{path}, Require: protocol.Require{Labels: []string{"absent"}}}
	_, err := net.Node(0).Submit(ctx, spec, nil)
	wantNothing("a job that is refused", err, node.ErrNoCapableNode)

	_, err = tree.Put(ctx, path, "/kept", node.PutOptions{}, nil)
	noError(t, err)
	if u := usageOf(t, net); u.Files < int64(3*len(content)) || u.Writes > 0 {
		t.Errorf("with three copies of a file, the stores hold %+v", u)
	}
}

// fillStores uploads files through a node until the mesh refuses one, and returns their paths.
func fillStores(t *testing.T, from *node.Node) (paths []string) {
	t.Helper()
	for i := range 100 {
		path := fmt.Sprint("/data-", i)
		if _, err := from.Tree().Put(t.Context(), tempFile(t, uniqueLines(100+i, mib)), path, node.PutOptions{}, nil); err != nil {
			return paths
		}
		paths = append(paths, path)
	}
	t.Fatal("the stores do not fill up")
	return nil
}

// TestOutputGetsTheSpaceOfRemovedFiles fills the only store while a task runs.
func TestOutputGetsTheSpaceOfRemovedFiles(t *testing.T) {
	t.Parallel()
	cfg := withQuotas(1, 16*mib)
	late := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		time.Sleep(time.Minute)
		return expand(6)(ctx, in, out, log)
	}
	cfg.Slots, cfg.Funcs = 2, map[string]node.Func{"late": late, "count": countWords}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
		defer cancel()
		n, content := net.Node(0), uniqueLines(16, mib)
		job := mustSubmit(t, ctx, n, node.JobSpec{Map: function("late"), Inputs: []string{tempFile(t, content)}, Split: 2 * mib})
		time.Sleep(10 * time.Second)
		paths := fillStores(t, n)
		time.Sleep(90 * time.Second)
		if st, err := n.JobStatus(ctx, job); err != nil || st.State.Ended() {
			t.Fatalf("the job does not wait for space: %+v, %v", st, err)
		}

		for _, path := range paths {
			noError(t, n.Tree().RemovePermanently(ctx, path, false))
		}
		if out := outputOf(t, ctx, n, job); len(out) != 6*len(content) {
			t.Errorf("the result has %d bytes, want %d", len(out), 6*len(content))
		}
	})
}

func TestUploadsLeaveTheReserveOfOtherNodes(t *testing.T) {
	t.Parallel()
	const quota = 16 * mib
	cfg := withQuotas(2, quota)
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		fillStores(t, net.Node(0))
		if stored := net.Node(1).Status().Bytes; stored < quota/2 || stored > quota*3/4+mib/2 {
			t.Errorf("another node's uploads have taken %d of %d bytes", stored, quota)
		}
	})
}
