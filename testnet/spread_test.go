//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

const mib = 1 << 20

// uniqueLines returns about size bytes of lines with three words. No two seeds share a block.
func uniqueLines(seed, size int) []byte {
	b := make([]byte, 0, size+64)
	for i := 0; len(b) < size; i++ {
		b = fmt.Appendf(b, "%d %d abcdefghijklmnopqrstuvwxyz\n", seed, i)
	}
	return b
}

func tempFile(t *testing.T, content []byte) string {
	t.Helper()
	return write(t, filepath.Join(t.TempDir(), "file"), content)
}

// withQuotas returns the configuration of nodes whose stores have the same size.
func withQuotas(nodes int, quota int64) testnet.Config {
	cfg := testnet.Config{Nodes: nodes, Quotas: map[int]int64{}}
	for i := range nodes {
		cfg.Quotas[i] = quota
	}
	return cfg
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantFile(t *testing.T, ctx context.Context, n *node.Node, name string, want []byte) {
	t.Helper()
	info, err := n.Tree().Stat(ctx, name)
	noError(t, err)
	got := bytes.NewBuffer(make([]byte, 0, len(want)))
	if err := n.Tree().Read(ctx, info, 0, -1, got); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("read %d of the %d bytes of %s: %v", got.Len(), len(want), name, err)
	}
}

func segmentsOf(t *testing.T, ctx context.Context, n *node.Node, name string) *node.Segments {
	t.Helper()
	info, err := n.Tree().Stat(ctx, name)
	noError(t, err)
	all := []node.FileInfo{info}
	if noError(t, n.Tree().FindCopies(ctx, all)); all[0].Segments == nil {
		t.Fatalf("%s is not spread: %+v", name, all[0])
	}
	return all[0].Segments
}

// wantRanges checks that the ranges of a spread file with three copies cover it, and name all its holders.
func wantRanges(t *testing.T, ctx context.Context, n *node.Node, name string) {
	t.Helper()
	info, err := n.Tree().Stat(ctx, name)
	noError(t, err)
	found, err := n.FindRanges(ctx, []node.StoredFile{{CID: info.CID, Spread: true}})
	noError(t, err)
	ranges := found[0]
	if len(ranges) < 2 || ranges[0].Offset != 0 || ranges[len(ranges)-1].Offset >= info.Size {
		t.Fatalf("the ranges of %d bytes are %v", info.Size, ranges)
	}
	holders := map[string]bool{}
	for i, r := range ranges {
		if len(r.Holders) < 3 {
			t.Errorf("range %d has too few holders: %v", i, r)
		}
		if i > 0 && (r.Offset <= ranges[i-1].Offset || slices.Equal(r.Holders, ranges[i-1].Holders)) {
			t.Errorf("the range %v follows %v", r, ranges[i-1])
		}
		for _, holder := range r.Holders {
			holders[holder.String()] = true
		}
	}
	if want := len(segmentsOf(t, ctx, n, name).Holders); len(holders) != want {
		t.Errorf("the ranges name %d holders, want %d", len(holders), want)
	}
}

// storedBytes returns the size of all blocks on the live nodes.
func storedBytes(net *testnet.Net) (sum int64) {
	for _, i := range net.Alive() {
		sum += net.Node(i).Status().Bytes
	}
	return sum
}

// TestFileLargerThanAnyNode stores a file that is half as large again as a store, with three copies.
func TestFileLargerThanAnyNode(t *testing.T) {
	t.Parallel()
	quota := 20 * mib
	if os.Getenv("MESHNODE_TEST_LONG") != "" {
		quota = 100 * mib
	}
	net, ctx := start(t, withQuotas(8, int64(quota)))
	content := uniqueLines(1, quota*3/2)
	done, err := net.Node(3).Tree().Put(ctx, tempFile(t, content), "/big", node.PutOptions{}, nil)
	if err != nil || done.Spread != 1 || done.SegmentCopies != 3 {
		t.Fatalf("put %+v, %v", done, err)
	}
	collectAll(t, ctx, net)
	if s := segmentsOf(t, ctx, net.Node(0), "/big"); s.Copies != 3 || s.Missing != 0 || len(s.Holders) < 7 {
		t.Fatalf("the segments are %+v", s)
	}
	wantRanges(t, ctx, net.Node(0), "/big")
	for _, down := range [][2]int{{3, 4}, {1, 7}} {
		net.Kill(down[0])
		net.Kill(down[1])
		wantFile(t, ctx, net.Node(0), "/big", content)
		noError(t, errors.Join(net.Restart(ctx, down[0], testnet.KeepDisk), net.Restart(ctx, down[1], testnet.KeepDisk), net.Converge(ctx)))
	}
	_, err = net.Node(5).Drain(ctx, node.DrainOptions{}, nil)
	noError(t, err)
	awaitLeft(t, net, 5, []int{0, 1, 2, 3, 4, 6, 7})
	if s := segmentsOf(t, ctx, net.Node(0), "/big"); s.Copies < 3 {
		t.Fatalf("after a drain, the segments are %+v", s)
	}
	net.Kill(0)
	net.Kill(6)
	wantFile(t, ctx, net.Node(2), "/big", content)
}

// TestStreamIsSpreadWhileNodesCollect writes a stream of unknown length, and removes it again.
func TestStreamIsSpreadWhileNodesCollect(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, withQuotas(5, 16*mib))
	content := uniqueLines(2, 24*mib)
	var parts []io.Reader
	for part := range slices.Chunk(content, 5*mib) {
		parts = append(parts, bytes.NewReader(part), readHook(func() { collectAll(t, ctx, net) }))
	}
	info, err := net.Node(1).Tree().Write(ctx, node.FileInfo{Path: "/stream", Copies: 2}, io.MultiReader(parts...))
	if err != nil || !info.Spread {
		t.Fatalf("wrote %+v, %v", info, err)
	}
	noError(t, net.Node(2).Tree().Rename(ctx, "/stream", "/moved"))
	if pin, err := net.Node(3).Pin(ctx, info.CID, 1); err != nil || !pin.Spread {
		t.Errorf("another pin is %+v, %v", pin, err)
	}
	noError(t, net.Node(3).Unpin(ctx, info.CID))
	collectAll(t, ctx, net)
	if s := segmentsOf(t, ctx, net.Node(0), "/moved"); s.Copies < 2 {
		t.Fatalf("the segments are %+v", s)
	}
	wantFile(t, ctx, net.Node(4), "/moved", content)
	noError(t, net.Node(0).Tree().RemovePermanently(ctx, "/moved", false))
	eventually(t, "the space is free", func() bool { return collectAll(t, ctx, net) == 0 })
}

// readHook is an empty reader that calls a function.
type readHook func()

func (f readHook) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestWriteThatCannotFitLeavesNothing(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, withQuotas(4, 12*mib))
	content, tree := uniqueLines(3, 20*mib), net.Node(0).Tree()
	_, err := tree.Put(ctx, tempFile(t, content), "/big", node.PutOptions{}, func(done, _ int64) {
		if done > 0 {
			t.Errorf("%d bytes were imported before the refusal", done)
		}
	})
	if !errors.Is(err, node.ErrDiskFull) || !strings.Contains(err.Error(), "60") || !strings.Contains(err.Error(), "free") {
		t.Errorf("got %v, want an error with the space needed and the space free", err)
	}
	if _, err = tree.Write(ctx, node.FileInfo{Path: "/big"}, io.MultiReader(bytes.NewReader(uniqueLines(4, 60*mib)))); !errors.Is(err, node.ErrDiskFull) {
		t.Errorf("a stream of unknown length: %v", err)
	}
	if _, err := tree.Stat(ctx, "/big"); err == nil || storedBytes(net) > 0 {
		t.Errorf("the failed writes left %d bytes; stat: %v", storedBytes(net), err)
	}
}

// TestSegmentsMoveToANewNode also checks that they leave their former holders.
func TestSegmentsMoveToANewNode(t *testing.T) {
	t.Parallel()
	simulate(t, withQuotas(3, 64*mib), func(t *testing.T, net *testnet.Net) {
		ctx, content := t.Context(), uniqueLines(5, 24*mib)
		net.Kill(2)
		time.Sleep(time.Minute)
		_, err := net.Node(0).Tree().Put(ctx, tempFile(t, content), "/big", node.PutOptions{Copies: 1, Spread: true}, nil)
		noError(t, err)
		noError(t, net.Restart(ctx, 2, testnet.LoseDisk))
		time.Sleep(15 * time.Minute) // beyond the grace period of the node's former identity
		collectAll(t, ctx, net)
		s, total := segmentsOf(t, ctx, net.Node(0), "/big"), 0
		for n := range maps.Values(s.Holders) {
			total += n
		}
		if s.Holders[net.Node(2).ID()] == 0 || total != s.Count || s.Missing > 0 {
			t.Errorf("the segments are %+v", s)
		}
		wantFile(t, ctx, net.Node(1), "/big", content)
	})
}

// countWords writes the number of words in its input. It takes 50 ms for each MiB.
func countWords(_ context.Context, in io.Reader, out, _ io.Writer) error {
	text, err := io.ReadAll(in)
	time.Sleep(time.Duration(len(text)) * 50 * time.Millisecond / mib)
	fmt.Fprintln(out, bytes.Count(text, []byte(" "))+bytes.Count(text, []byte("\n")))
	return err
}

func copyLines(_ context.Context, in io.Reader, out, _ io.Writer) error {
	_, err := io.Copy(out, in)
	return err
}

func sumOf(lines string) (sum int) {
	for line := range strings.FieldsSeq(lines) {
		n, _ := strconv.Atoi(line)
		sum += n
	}
	return sum
}

func sentBytes(net *testnet.Net) (sum int64) {
	for _, i := range net.Alive() {
		for _, traffic := range net.Node(i).Status().Traffic {
			sum += traffic.SentBytes
		}
	}
	return sum
}

// TestJobKeepsItsSpreadInput removes the file and kills a node while the job runs.
func TestJobKeepsItsSpreadInput(t *testing.T) {
	t.Parallel()
	cfg := withQuotas(5, 40*mib)
	cfg.Funcs = map[string]node.Func{"slow": func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		select {
		case <-time.After(5 * time.Second):
			return countWords(ctx, in, out, log)
		case <-ctx.Done():
			return ctx.Err()
		}
	}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		ctx, content := t.Context(), uniqueLines(7, 20*mib)
		_, err := net.Node(0).Tree().Put(ctx, tempFile(t, content), "/in", node.PutOptions{Copies: 2, Spread: true}, nil)
		noError(t, err)
		job := mustSubmit(t, ctx, net.Node(1), node.JobSpec{Map: function("slow"), Inputs: []string{"mesh:/in"}})
		noError(t, net.Node(0).Tree().RemovePermanently(ctx, "/in", false))
		collectAll(t, ctx, net)
		net.Kill(1)
		if got, want := sumOf(outputOf(t, ctx, net.Node(2), job)), 3*bytes.Count(content, []byte("\n")); got != want {
			t.Errorf("counted %d words, want %d", got, want)
		}
		collectAll(t, ctx, net)
		if unkept, err := net.Node(2).Collect(ctx, node.CollectOptions{All: true, DryRun: true}); err != nil || unkept.JobBytes < mib {
			t.Errorf("the segments do not count as the job's: %+v, %v", unkept, err)
		}
		_, err = net.Node(2).RemoveJob(ctx, job)
		noError(t, err)
		time.Sleep(time.Minute)
		if collectAll(t, ctx, net); storedBytes(net) > mib {
			t.Errorf("after the removal of the job, %d bytes are left", storedBytes(net))
		}
	})
}

// TestResultLargerThanAnyNode has parts of one block each, which the last task must not gather.
func TestResultLargerThanAnyNode(t *testing.T) {
	t.Parallel()
	cfg := withQuotas(6, 20*mib)
	cfg.Funcs = map[string]node.Func{"upper": func(_ context.Context, in io.Reader, out, _ io.Writer) error {
		text, err := io.ReadAll(in)
		if err == nil {
			_, err = out.Write(bytes.ToUpper(text[:len(text)*9/10]))
		}
		return err
	}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		ctx, content := t.Context(), uniqueLines(8, 26*mib)
		_, err := net.Node(0).Tree().Put(ctx, tempFile(t, content), "/in", node.PutOptions{Copies: 1}, nil)
		noError(t, err)
		job := mustSubmit(t, ctx, net.Node(1), node.JobSpec{Map: function("upper"), Inputs: []string{"mesh:/in"}, Copies: 1})
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		out, st := finish(t, ctx, net.Node(1), job)
		if len(out) < len(content)*89/100 {
			t.Errorf("the result has %d bytes", len(out))
		}
		noError(t, net.Node(1).Tree().Link(ctx, node.FileInfo{Path: "/out", Kind: node.KindFile, CID: st.Root, Size: int64(len(out)), Copies: 1}))
		if s := segmentsOf(t, ctx, net.Node(2), "/out"); s.Copies < 1 {
			t.Errorf("the segments of the result are %+v", s)
		}
		wantFile(t, ctx, net.Node(2), "/out", []byte(out))
	})
}

func TestWriteOfACrashedNodeIsCollected(t *testing.T) {
	t.Parallel()
	simulate(t, withQuotas(3, 32*mib), func(t *testing.T, net *testnet.Net) {
		ctx := t.Context()
		crash := readHook(func() {
			time.Sleep(time.Second)
			net.Partition([]int{0}, []int{1, 2})
		})
		body := io.MultiReader(bytes.NewReader(uniqueLines(9, 8*mib)), crash, iotest.ErrReader(io.ErrClosedPipe))
		if _, err := net.Node(0).Tree().Write(ctx, node.FileInfo{Path: "/lost", Spread: true}, body); err == nil {
			t.Fatal("the write succeeded")
		}
		if net.Kill(0); collectAll(t, ctx, net) == 0 {
			t.Fatal("the segments were dropped although their writer could not be asked")
		}
		net.Heal()
		noError(t, errors.Join(net.Restart(ctx, 0, testnet.KeepDisk), net.Converge(ctx)))
		eventually(t, "the space is free", func() bool { return collectAll(t, ctx, net) == 0 })
	})
}
