package lite_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/lite"
	"github.com/meshnode/meshnode/protocol"
)

var (
	loopback = []string{"/ip4/127.0.0.1/tcp/0"}
	funcs    = map[string]lite.Func{"double@1": lite.MapFunc(func(_ context.Context, x int) (int, error) { return 2 * x, nil })}
)

func TestMain(m *testing.M) {
	node.ServeChild()
	os.Exit(m.Run())
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func waitFor(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatalf("timed out until %s", what)
		}
	}
}

// startMesh starts a full node that runs commands, and a lite one that alone has the function.
func startMesh(t *testing.T) (*node.Node, *lite.Node) {
	t.Parallel()
	full := must(node.Start(t.Context(), node.Config{Dir: t.TempDir(), Listen: loopback, Slots: 1, AllowExec: true, NoCrashOutput: true}))(t)
	t.Cleanup(func() { _ = full.Close() })
	token := must(full.Invite(node.InviteOptions{}))(t)
	small := must(lite.Start(t.Context(), lite.Config{Dir: t.TempDir(), Listen: loopback, Join: token, Funcs: funcs, NoCrashOutput: true}))(t)
	t.Cleanup(func() { _ = small.Close() })

	knowsAll := func(peers []api.Peer) bool {
		return len(peers) == 2 && !slices.ContainsFunc(peers, func(p api.Peer) bool { return len(p.Kinds) == 0 })
	}
	waitFor(t, "the nodes know what the other offers", func() bool { return knowsAll(full.Peers()) && knowsAll(small.Peers()) })
	return full, small
}

func writeFile(t *testing.T, name, content string) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLastMemberKeepsEverything(t *testing.T) {
	full, small := startMesh(t)
	ctx, input := t.Context(), writeFile(t, "input", "hello\n")
	added := must(full.Add(ctx, input, nil))(t)
	must(full.KV().Put(ctx, "key", []byte("value")))(t)
	job := must(small.Submit(ctx, api.JobSpec{Inputs: []string{input}, Map: api.ProgramSpec{Kind: protocol.Exec, Command: "tr a-z A-Z"}}))(t)
	must(small.Wait(ctx, job))(t)
	must(full.Drain(ctx, node.DrainOptions{}, nil))(t)
	<-full.Ended()

	var file, result strings.Builder
	if err := small.Cat(ctx, added.CID, &file); err != nil || file.String() != "hello\n" {
		t.Errorf("the file is %q, %v", file.String(), err)
	}
	if _, err := small.Result(ctx, job, &result); err != nil || result.String() != "HELLO\n" {
		t.Errorf("the result is %q, %v", result.String(), err)
	}
	if v, err := small.KV().Get(ctx, "key"); err != nil || string(v.Value) != "value" {
		t.Errorf("the key is %q, %v", v.Value, err)
	}
	if got, err := lite.Map[int, int](ctx, small, "double@1", []int{1, 2}); err != nil || !slices.Equal(got, []int{2, 4}) {
		t.Errorf("the map gives %v, %v", got, err)
	}
}

func TestMissingFeatures(t *testing.T) {
	full, small := startMesh(t)
	ctx, table := t.Context(), filepath.Join(t.TempDir(), "table.parquet")
	if err := parquet.WriteFile(table, []struct{ N int64 }{{1}, {2}}); err != nil {
		t.Fatal(err)
	}
	scan := api.JobSpec{Inputs: []string{table}, Map: api.ProgramSpec{Kind: protocol.Builtin, Func: "table-parquet", Args: `{"columns":["N"]}`}}
	module := api.JobSpec{Inputs: []string{table}, Map: api.ProgramSpec{Kind: protocol.Wasm, Path: writeFile(t, "a.wasm", "\x00asm")}}
	for want, spec := range map[string]api.JobSpec{"cannot read Parquet": scan, "no support for WebAssembly": module} {
		if _, err := small.Submit(ctx, spec); !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}

	if err := full.Pause(ctx, 0); err != nil {
		t.Fatal(err)
	}
	job := must(full.Submit(ctx, scan, nil))(t)
	waitFor(t, "the job says why it waits", func() bool {
		return strings.Contains(must(small.JobStatus(ctx, job))(t).Waiting, "cannot read Parquet")
	})
	if err := full.Resume(ctx); err != nil {
		t.Fatal(err)
	}
	must(small.Wait(ctx, job))(t)
	var result strings.Builder
	if _, err := small.Result(ctx, job, &result); err != nil || result.String() != "1\n2\n" {
		t.Errorf("the result is %q, %v", result.String(), err)
	}
}
