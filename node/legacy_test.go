package node

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// TestMain lets nodes of these tests run commands in children of this binary.
func TestMain(m *testing.M) {
	ServeChild()
	os.Exit(m.Run())
}

// What testdata/format1.sh put into the store: see there.
const (
	oldSongs   = "bafybeiasfbdidzjdhr6ebwhrgjx45oepqxfg66v2eretxowaujlyeqhuhu"
	oldNumbers = "bafkreidckhsxio3p22t5mbqtbppxyfihptuf5pj2b7pofbgrljdn6gm6ha"
	oldCounts  = "and\t2\ncat\t2\ndog\t4\nfox\t2\ngood\t1\na\t4\nfast\t1\nis\t2\nthe\t4\n"
)

// unpackFormat1 lays out a node's folder as the last release wrote it that wrote stores of
// format 1, and says when that was.
func unpackFormat1(t *testing.T) (dir string, written time.Time) {
	t.Helper()
	f, err := os.Open(filepath.Join("testdata", "format1.tar.gz"))
	must(t, err)
	defer f.Close()
	packed, err := gzip.NewReader(f)
	must(t, err)
	dir = t.TempDir()
	for r := tar.NewReader(packed); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return filepath.Join(dir, "node"), written
		}
		must(t, err)
		if h.ModTime.After(written) {
			written = h.ModTime
		}
		path := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.FileInfo().IsDir() {
			must(t, os.MkdirAll(path, 0o700))
			continue
		}
		data, err := io.ReadAll(r)
		must(t, err)
		must(t, os.WriteFile(path, data, 0o600))
	}
}

// startFormat1 starts a node in such a folder, on the day on which it was written.
func startFormat1(t *testing.T, dir string, written time.Time) *Node {
	t.Helper()
	behind := time.Until(written)
	n, err := New(Config{
		Dir: dir, Name: "attic", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Slots: 2, Testing: true, AllowExec: true,
		Faults: &Faults{Skew: func() time.Duration { return behind }},
	})
	must(t, err)
	ended := make(chan error, 1)
	go func() { ended <- n.Run(context.Background()) }()
	t.Cleanup(func() {
		_ = n.Close()
		if err := <-ended; err != nil {
			t.Errorf("the node ended: %v", err)
		}
	})
	<-n.Ready()
	return n
}

// TestFormat1 opens what an earlier release has left: files, a job that had ended, and one
// that goes on.
func TestFormat1(t *testing.T) {
	needs.Tools(t, "sh", "sed", "awk", "sort", "tr")
	dir, written := unpackFormat1(t)
	n := startFormat1(t, dir, written)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	jobs := oldJobs(t, n)
	if st := jobs["ended"]; st.State != protocol.StateFinal || st.Done != st.Total || !st.Finished.Before(written.Add(time.Second)) {
		t.Errorf("the job that had ended: %+v", st)
	}
	st, err := n.Wait(ctx, jobs["running"].Job, nil)
	must(t, err)
	if st.State != protocol.StateFinal || st.Executions != st.Total { // two had run, and did not run again
		t.Errorf("the job that was running: %+v", st)
	}
	for name, job := range jobs {
		checkOldJob(t, n, name, job.Job)
	}

	for range 2 { // all that nothing keeps, at once
		_, err := n.Collect(ctx, CollectOptions{All: true})
		must(t, err)
	}
	checkOldFiles(t, n)
	for _, job := range jobs {
		checkResult(t, n, job.Job)
	}
	checkLetGo(t, n)
}

// oldJobs are the jobs of the store, by name, once they are loaded.
func oldJobs(t *testing.T, n *Node) map[string]JobStatus {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		all, err := n.Jobs(t.Context())
		must(t, err)
		if len(all) == 2 {
			return map[string]JobStatus{all[0].Name: all[0], all[1].Name: all[1]}
		}
		if time.Now().After(end) {
			t.Fatalf("the store has two jobs, and the node knows %d", len(all))
		}
	}
}

func checkOldJob(t *testing.T, n *Node, name string, job protocol.CID) {
	t.Helper()
	checkResult(t, n, job)
	var logs []string
	must(t, n.Logs(t.Context(), job, func(e LogEntry) error {
		logs = append(logs, e.Log)
		return nil
	}))
	for _, want := range []string{"map 0/0\n", "map 0/1\n", "map 0/2\n", "map 0/3\n"} {
		if !slices.Contains(logs, want) {
			t.Errorf("job %s: no log %q among %q", name, want, logs)
		}
	}
	told, err := n.Explain(t.Context(), job, nil)
	must(t, err)
	if told.Job.Name != name {
		t.Errorf("explained as %q, not %q", told.Job.Name, name)
	}
}

func checkResult(t *testing.T, n *Node, job protocol.CID) {
	t.Helper()
	var result bytes.Buffer
	_, err := n.Result(t.Context(), job, &result)
	must(t, err)
	if result.String() != oldCounts {
		t.Errorf("job %s gives %q, not %q", job, &result, oldCounts)
	}
}

func checkOldFiles(t *testing.T, n *Node) {
	t.Helper()
	var numbers strings.Builder
	must(t, n.Cat(t.Context(), parse(t, oldNumbers), &numbers))
	if text := numbers.String(); !strings.HasPrefix(text, "1\n2\n") || !strings.HasSuffix(text, "\n2000\n") {
		t.Errorf("the file that was added has %d bytes", len(text))
	}
	songs := filepath.Join(t.TempDir(), "songs")
	must(t, n.Get(t.Context(), parse(t, oldSongs), songs, nil))
	if text, err := os.ReadFile(filepath.Join(songs, "2.txt")); string(text) != "the dog and the fox\n" {
		t.Errorf("a file of the folder that was added: %q, %v", text, err)
	}
}

// checkLetGo holds that what was left is shown, becomes a pin like any other, and can be let
// go before and after.
func checkLetGo(t *testing.T, n *Node) {
	t.Helper()
	songs, numbers := parse(t, oldSongs), parse(t, oldNumbers)
	left := func(c protocol.CID) (pins []Pin) {
		pins, err := n.Pins(t.Context(), c)
		must(t, err)
		return pins
	}
	for _, c := range []protocol.CID{songs, numbers} {
		if pins := left(c); len(pins) != 1 || !pins[0].Left || pins[0].Made {
			t.Errorf("%s is kept for %+v", c, pins)
		}
	}
	must(t, n.Unpin(t.Context(), songs))
	must(t, n.adopt(t.Context()))
	if pins := left(songs); len(pins) != 0 {
		t.Errorf("what was unpinned is kept for %+v", pins)
	}
	if pins := left(numbers); len(pins) != 1 || pins[0].Left {
		t.Errorf("what was left is kept for %+v, and should be pinned", pins)
	}
	must(t, n.Unpin(t.Context(), numbers))
	if err := n.Unpin(t.Context(), numbers); !errors.Is(err, ErrNotPinned) {
		t.Errorf("unpinned twice: %v", err)
	}
	n.EndLeases()
	for range 2 {
		_, err := n.Collect(t.Context(), CollectOptions{All: true})
		must(t, err)
	}
	if here, _ := n.store.Has(t.Context(), numbers); here {
		t.Error("what was let go is still here")
	}
}

func parse(t *testing.T, text string) protocol.CID {
	t.Helper()
	c, err := protocol.ParseCID(text)
	must(t, err)
	return c
}
