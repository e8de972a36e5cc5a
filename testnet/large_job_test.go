package testnet_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// numbers writes a file of n numbered lines of equal length, and returns a split size that gives
// each line its own task.
func numbers(t *testing.T, n int) (path, text string, split int64) {
	t.Helper()
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "line%07d\n", i)
	}
	return write(t, filepath.Join(t.TempDir(), "lines"), []byte(b.String())), b.String(), int64(b.Len() / n)
}

// copyFunc copies its input to its output and logs that it did.
func copyFunc(_ context.Context, in io.Reader, out, log io.Writer) error {
	text, err := io.ReadAll(in)
	if err == nil {
		_, err = out.Write(text)
	}
	fmt.Fprintln(log, "copied")
	return err
}

// countFunc sums the counts of each key in its sorted input.
func countFunc(_ context.Context, in io.Reader, out, _ io.Writer) error {
	text, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	counts := map[string]int{}
	var keys []string
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if counts[key] == 0 {
			keys = append(keys, key)
		}
		n := 0
		fmt.Sscan(value, &n)
		counts[key] += n
	}
	for _, k := range keys {
		fmt.Fprintf(out, "%s\t%d\n", k, counts[k])
	}
	return nil
}

// lastDigitFunc emits the last digit of each line with a count of 1.
func lastDigitFunc(_ context.Context, in io.Reader, out, _ io.Writer) error {
	text, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		fmt.Fprintf(out, "%s\t1\n", line[len(line)-1:])
	}
	return nil
}

func largeFuncs() map[string]node.Func {
	return map[string]node.Func{"copy": copyFunc, "count": countFunc, "digit": lastDigitFunc}
}

func function(name string) node.ProgramSpec { return node.ProgramSpec{Kind: protocol.Func, Func: name} }

// finishWithKill waits for a job on the node reader, and kills the node victim once a quarter of
// the tasks are done.
func finishWithKill(t *testing.T, ctx context.Context, net *testnet.Net, job protocol.CID, reader, victim int) (string, node.JobStatus) {
	t.Helper()
	killed := false
	if _, err := net.Node(reader).Wait(ctx, job, func(st node.JobStatus) {
		if !killed && st.Done >= st.Total/4 {
			killed = true
			net.Kill(victim)
		}
	}); err != nil {
		t.Fatal(err)
	}
	if !killed {
		t.Fatal("no node was killed")
	}
	return finish(t, ctx, net.Node(reader), job)
}
