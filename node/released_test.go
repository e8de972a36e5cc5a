package node_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// TestReleasedStore opens a node directory that release c9c2f13 wrote, and checks through the
// public API that all of it is there. See testdata/c9c2f13.sh for its contents.
func TestReleasedStore(t *testing.T) {
	needs.Tools(t, "sh", "sed", "awk", "sort", "tr")
	dir, offset := unpackReleasedStore(t, "c9c2f13.tar.gz")
	checkAll := func(stage string, n *node.Node) {
		t.Run(stage+"/tree", func(t *testing.T) { checkReleasedTree(t, n) })
		t.Run(stage+"/keys", func(t *testing.T) { checkReleasedKeys(t, n, "") })
		t.Run(stage+"/pins", func(t *testing.T) { checkReleasedPins(t, n) })
		t.Run(stage+"/jobs", func(t *testing.T) { checkReleasedJobs(t, n) })
	}

	n, stop := startReleasedStore(t, dir, offset)
	checkAll("opened", n)

	n.EndLeases() // otherwise the reads above would protect the content
	for range 2 {
		if _, err := n.Collect(t.Context(), node.CollectOptions{All: true}); err != nil {
			t.Fatal(err)
		}
	}
	checkAll("collected", n)
	if checked, err := n.Check(t.Context(), 0, nil); err != nil || len(checked.Lost) > 0 {
		t.Errorf("Check returned %+v, %v", checked, err)
	}

	stop()
	n, _ = startReleasedStore(t, dir, offset)
	checkAll("restarted", n)
}

// unpackReleasedStore extracts a node directory from testdata. It also returns the offset from now
// to the time at which the directory was written.
func unpackReleasedStore(t *testing.T, archive string) (dir string, offset time.Duration) {
	t.Helper()
	needs.Tools(t, "tar")
	parent := t.TempDir()
	if out, err := exec.Command("tar", "-C", parent, "-xzf", filepath.Join("testdata", archive)).CombinedOutput(); err != nil {
		t.Fatalf("extracting %s: %v\n%s", archive, err, out)
	}
	dir = filepath.Join(parent, "node")
	info, err := os.Stat(dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir, time.Until(info.ModTime().Add(2 * time.Second)) // tar truncates times to seconds
}

// startReleasedStore runs a node in dir. Its clock is shifted by offset, so that the jobs in the
// directory have not expired.
func startReleasedStore(t *testing.T, dir string, offset time.Duration) (n *node.Node, stop func()) {
	t.Helper()
	return startReleasedNode(t, "desk", dir, offset)
}

// startReleasedNode is like startReleasedStore for a node of any name.
func startReleasedNode(t *testing.T, name, dir string, offset time.Duration) (n *node.Node, stop func()) {
	t.Helper()
	return startReleasedConfig(t, node.Config{Dir: dir, Name: name}, offset)
}

// startReleasedConfig is like startReleasedNode for a node with further settings, such as functions.
func startReleasedConfig(t *testing.T, cfg node.Config, offset time.Duration) (n *node.Node, stop func()) {
	t.Helper()
	cfg.Listen = []string{"/ip4/127.0.0.1/tcp/0"}
	cfg.Slots = 2
	cfg.Testing = true
	cfg.AllowExec = true
	cfg.Faults = &node.Faults{Skew: func() time.Duration { return offset }}
	n, err := node.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		if err := n.Run(context.Background()); err != nil {
			t.Errorf("the node failed: %v", err)
		}
	}()
	stop = func() {
		if err := n.Close(); err != nil {
			t.Errorf("closing the node: %v", err)
		}
		<-exited
	}
	t.Cleanup(stop)
	select {
	case <-n.Ready():
	case <-exited:
		t.FailNow()
	}
	return n, stop
}

func checkReleasedTree(t *testing.T, n *node.Node) {
	early, late := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC), time.Date(2021, 6, 7, 8, 9, 10, 0, time.UTC)
	missing := map[string]struct {
		kind    node.FileKind
		mode    uint32
		modTime time.Time // zero if it is the time at which the fixture was written
		content string    // or the target of a link
	}{
		"/notes.txt":              {node.KindFile, 0o644, time.Time{}, "from the desk\n"},
		"/notes.conflict-*.txt":   {node.KindFile, 0o644, time.Time{}, "from the laptop\n"},
		"/project":                {node.KindFolder, 0o755, time.Time{}, ""},
		"/project/empty":          {node.KindFolder, 0o755, time.Time{}, ""},
		"/project/large.txt":      {node.KindFile, 0o644, early, strings.Repeat("123456789\n", 150000)},
		"/project/link":           {node.KindLink, 0o777, time.Time{}, "src/run.sh"},
		"/project/readme.txt":     {node.KindFile, 0o644, early, "read me\n"},
		"/project/src":            {node.KindFolder, 0o750, time.Time{}, ""},
		"/project/src/run.sh":     {node.KindFile, 0o755, late, "#!/bin/sh\necho hello\n"},
		"/project/src/secret.txt": {node.KindFile, 0o600, early, "private\n"},
		"/project/zero.txt":       {node.KindFile, 0o644, early, ""},
	}
	conflictMark := regexp.MustCompile(`conflict-[^.]+`)
	err := n.Tree().Walk(t.Context(), "/", func(got node.FileInfo) error {
		name := conflictMark.ReplaceAllString(got.Path, "conflict-*")
		want, ok := missing[name]
		delete(missing, name)
		if !ok {
			if name != "/" {
				t.Errorf("unexpected entry %s", got.Path)
			}
			return nil
		}
		if got.Kind != want.kind || got.Mode != want.mode || !want.modTime.IsZero() && !got.ModTime.Equal(want.modTime) {
			t.Errorf("%s is %+v, want a %s with mode %o and time %v", name, got, want.kind, want.mode, want.modTime)
		}
		content := []byte(got.Target)
		if got.Kind == node.KindFile {
			var err error
			if content, err = n.Tree().FS(t.Context()).ReadFile(got.Path[1:]); err != nil {
				return err
			}
		}
		if string(content) != want.content {
			t.Errorf("%s holds %.40q (%d bytes), want %.40q", name, content, len(content), want.content)
		}
		return nil
	})
	if err != nil || len(missing) > 0 {
		t.Errorf("Walk returned %v and missed %q", err, slices.Sorted(maps.Keys(missing)))
	}
	if _, err := n.Tree().Stat(t.Context(), "/project/removed.txt"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat of the removed file returned %v", err)
	}
}

func checkReleasedKeys(t *testing.T, n *node.Node, prefix string) {
	want := map[string]string{"config/color": "blue", "config/size": "42"}
	values, err := n.KV().List(t.Context(), prefix)
	got := map[string]string{}
	for _, v := range values {
		got[v.Key] = string(v.Value)
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("List returned %v, %v; want %v", got, err, want)
	}
	for key, value := range want {
		if v, err := n.KV().Get(t.Context(), key); err != nil || string(v.Value) != value {
			t.Errorf("Get(%q) returned %q, %v; want %q", key, v.Value, err, value)
		}
	}
	if _, err := n.KV().Get(t.Context(), "config/deleted"); !errors.Is(err, node.ErrNoKey) {
		t.Errorf("Get of the deleted key returned %v", err)
	}
}

func checkReleasedPins(t *testing.T, n *node.Node) {
	const (
		songs   = "bafybeiasfbdidzjdhr6ebwhrgjx45oepqxfg66v2eretxowaujlyeqhuhu"
		numbers = "bafkreidckhsxio3p22t5mbqtbppxyfihptuf5pj2b7pofbgrljdn6gm6ha"
	)
	pins, err := n.Pins(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	copies := map[string]int{}
	for _, pin := range pins {
		if pin.Path != "" {
			continue // checkReleasedTree reads the content of paths
		}
		copies[pin.CID.String()] = pin.Copies
		// Get verifies each block against its CID.
		if err := n.Get(t.Context(), pin.CID, filepath.Join(t.TempDir(), "content"), nil); err != nil {
			t.Errorf("reading pinned content %s: %v", pin.CID, err)
		}
	}
	if want := map[string]int{songs: 3, numbers: 2}; !maps.Equal(copies, want) {
		t.Errorf("the pins and their copies are %v, want %v", copies, want)
	}
}

func checkReleasedJobs(t *testing.T, n *node.Node) {
	const counts = "and\t2\ncat\t2\ndog\t4\nfox\t2\ngood\t1\na\t4\nfast\t1\nis\t2\nthe\t4\n"
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var names []string
	for _, job := range awaitJobs(ctx, t, n, 2) {
		names = append(names, job.Name)
		status, err := n.Wait(ctx, job.Job, nil)
		if err != nil || status.State != protocol.StateFinal {
			t.Fatalf("job %s ended as %+v, %v", job.Name, status, err)
		}
		if status.Executions != status.Total {
			t.Errorf("job %s took %d runs for %d tasks; finished tasks must not run again", job.Name, status.Executions, status.Total)
		}
		var result bytes.Buffer
		if _, err := n.Result(ctx, job.Job, &result); err != nil || result.String() != counts {
			t.Errorf("job %s returned %q, %v; want %q", job.Name, &result, err, counts)
		}
	}
	if slices.Sort(names); !slices.Equal(names, []string{"finished", "running"}) {
		t.Errorf("the jobs are %q", names)
	}
}

// awaitJobs waits until the node has loaded count jobs, which it does in the background.
func awaitJobs(ctx context.Context, t *testing.T, n *node.Node, count int) []node.JobStatus {
	t.Helper()
	for ticks := time.Tick(10 * time.Millisecond); ; <-ticks {
		jobs, err := n.Jobs(ctx)
		if len(jobs) >= count {
			return jobs
		}
		if err != nil || ctx.Err() != nil {
			t.Fatalf("the node lists %d jobs, want %d: %v", len(jobs), count, errors.Join(err, ctx.Err()))
		}
	}
}
