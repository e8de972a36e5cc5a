//go:build e2e

package testnet_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// shout gives a result and a log that differ from its input.
func shout(_ context.Context, in io.Reader, out, log io.Writer) error {
	text, err := io.ReadAll(in)
	if err == nil {
		_, err = io.WriteString(out, strings.ReplaceAll(string(text), "\n", "!\n"))
	}
	if err == nil {
		_, err = log.Write(text[:min(len(text), 50_000)])
	}
	return err
}

func submitOn(t *testing.T, n *node.Node, program, input string, after ...protocol.CID) protocol.CID {
	t.Helper()
	job, err := n.Submit(t.Context(), node.JobSpec{Map: function(program), Inputs: []string{input}, Split: 1 << 30, After: after}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return job
}

// TestRemovedJobFreesItsSpace removes a job while only its submitter and one coordinator are online.
// The other nodes may have its result, only its input, or nothing.
func TestRemovedJobFreesItsSpace(t *testing.T) {
	const nodes = 6
	simulate(t, testnet.Config{Nodes: nodes, Funcs: map[string]node.Func{"shout": shout}}, func(t *testing.T, net *testnet.Net) {
		ctx := t.Context()
		path, content := largeFile(t, 1)
		job := submitOn(t, net.Node(0), "shout", path)
		_, st := finish(t, ctx, net.Node(0), job)
		time.Sleep(2 * time.Minute) // for the short leases of the upload
		var jobBytes int64
		for i := range nodes {
			usage, err := net.Node(i).Collect(ctx, node.CollectOptions{All: true, DryRun: true})
			if err != nil {
				t.Fatal(err)
			}
			jobBytes += usage.JobBytes
		}
		if want := int64(2 * protocol.DefaultCopies * len(content)); jobBytes < want {
			t.Fatalf("the nodes hold %d bytes for jobs, want at least %d for the input and the result", jobBytes, want)
		}
		online := net.Index(st.Stewards[0])
		offline := slices.DeleteFunc(net.Alive(), func(i int) bool { return i == online || i == 0 })
		for _, i := range offline {
			net.Kill(i)
		}
		time.Sleep(time.Minute)
		if removed, err := net.Node(0).RemoveJob(ctx, job); err != nil || removed.Unconfirmed != len(offline) {
			t.Fatalf("got %+v, %v with %d nodes offline", removed, err, len(offline))
		}
		for _, i := range offline {
			if err := net.Restart(ctx, i, testnet.KeepDisk); err != nil {
				t.Fatal(err)
			}
		}
		if err := net.Converge(ctx); err != nil {
			t.Fatal(err)
		}
		for range 2 { // the second round shows that repair has restored nothing
			time.Sleep(time.Minute)
			collectAll(t, ctx, net)
			for i := range nodes {
				n := net.Node(i)
				if size := n.Status().Bytes; size > 0 {
					t.Errorf("node %d still stores %d bytes", i, size)
				}
				if _, err := n.JobStatus(ctx, job); !errors.Is(err, node.ErrUnknownJob) {
					t.Errorf("the status on node %d: %v", i, err)
				}
				if jobs, err := n.Jobs(ctx); err != nil || len(jobs) > 0 {
					t.Errorf("node %d lists %d jobs, %v", i, len(jobs), err)
				}
			}
		}
	})
}

// TestRemovalSparesWhatOthersNeed removes a job whose result is pinned, and for which another job
// with the same input waits.
func TestRemovalSparesWhatOthersNeed(t *testing.T) {
	var open chan struct{}
	gate := func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
		select {
		case <-open:
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	funcs := map[string]node.Func{"shout": shout, "copy": copyFunc, "gate": gate}
	simulate(t, testnet.Config{Nodes: 6, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		open = make(chan struct{})
		ctx, n := t.Context(), net.Node(0)
		path, content := largeFile(t, 2)
		small, _, _ := numbers(t, 1)
		first, running := submitOn(t, n, "shout", path), submitOn(t, n, "gate", small)
		result, st := finish(t, ctx, n, first)
		if _, err := n.Pin(ctx, st.Root, 2); err != nil {
			t.Fatal(err)
		}
		waiting := submitOn(t, n, "copy", path, first, running)
		if _, err := n.RemoveJob(ctx, first); err != nil {
			t.Fatal(err)
		}
		if _, err := n.RemoveJob(ctx, running); !errors.Is(err, node.ErrNotFinished) {
			t.Errorf("removing a running job: %v", err)
		}
		late := node.JobSpec{Map: function("copy"), Inputs: []string{small}, After: []protocol.CID{first}}
		if _, err := n.Submit(ctx, late, nil); err == nil {
			t.Error("a new job may wait for the removed one")
		}
		time.Sleep(2 * time.Minute) // for the short leases of the uploads
		collectAll(t, ctx, net)
		close(open)
		if got, _ := finish(t, ctx, net.Node(1), waiting); got != string(content) {
			t.Errorf("the waiting job gave %d bytes, want %d", len(got), len(content))
		}
		var pinned strings.Builder
		if err := net.Node(2).Cat(ctx, st.Root, &pinned); err != nil || pinned.String() != result {
			t.Errorf("the pinned result has %d bytes, want %d: %v", pinned.Len(), len(result), err)
		}
	})
}

func TestRemovalEndsFollowers(t *testing.T) {
	t.Parallel()
	block := func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
		<-ctx.Done()
		return ctx.Err()
	}
	simulate(t, testnet.Config{Nodes: 2, Brisk: true, Funcs: map[string]node.Func{"block": block}}, func(t *testing.T, net *testnet.Net) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := net.Node(0)
		path, _, _ := numbers(t, 1)
		job := submitOn(t, n, "block", path)
		ended := make(chan error, 2)
		go func() {
			_, err := n.Follow(ctx, job, "", func(node.TaskDone) error { return nil })
			ended <- err
		}()
		go func() {
			_, err := n.FollowLogs(ctx, job, func(node.LogPart) error { return nil })
			ended <- err
		}()
		time.Sleep(2500 * time.Millisecond) // between two of their checks
		if err := n.Cancel(ctx, job); err != nil {
			t.Fatal(err)
		}
		if _, err := n.RemoveJob(ctx, job); err != nil {
			t.Fatal(err)
		}
		for range cap(ended) {
			if err := <-ended; !errors.Is(err, node.ErrUnknownJob) {
				t.Errorf("a follower ended with %v", err)
			}
		}
	})
}
