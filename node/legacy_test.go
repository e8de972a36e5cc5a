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

// The content that testdata/format1.sh stored.
const (
	oldSongs   = "bafybeiasfbdidzjdhr6ebwhrgjx45oepqxfg66v2eretxowaujlyeqhuhu"
	oldNumbers = "bafkreidckhsxio3p22t5mbqtbppxyfihptuf5pj2b7pofbgrljdn6gm6ha"
	oldCounts  = "and\t2\ncat\t2\ndog\t4\nfox\t2\ngood\t1\na\t4\nfast\t1\nis\t2\nthe\t4\n"
)

// unpackFormat1 unpacks a node's directory from the last release with store format 1, and returns when
// it was written.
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

// TestFormat1 opens a store of format 1 that has files, an ended job and a running job.
func TestFormat1(t *testing.T) {
	needs.Tools(t, "sh", "sed", "awk", "sort", "tr")
	dir, written := unpackFormat1(t)
	behind := time.Until(written) // so that the jobs have not expired
	n := startNode(t, nil, Config{Dir: dir, Name: "attic", Slots: 2, AllowExec: true, Faults: &Faults{Skew: func() time.Duration { return behind }}})
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()

	jobs := oldJobs(t, n)
	if st := jobs["ended"]; st.State != protocol.StateFinal || st.Done != st.Total || !st.Finished.Before(written.Add(time.Second)) {
		t.Errorf("the job that had ended: %+v", st)
	}
	st, err := n.Wait(ctx, jobs["running"].Job, nil)
	must(t, err)
	if st.State != protocol.StateFinal || st.Executions != st.Total { // the two finished tasks did not run again
		t.Errorf("the job that was running: %+v", st)
	}
	for name, job := range jobs {
		checkOldJob(t, n, name, job.Job)
	}

	for range 2 { // the second pass removes blocks that were read recently
		_, err := n.Collect(ctx, CollectOptions{All: true})
		must(t, err)
	}
	checkOldFiles(t, n)
	for _, job := range jobs {
		checkResult(t, n, job.Job)
	}
	checkLegacyPins(t, n)
}

// oldJobs waits until the store's jobs are loaded, and returns them by name.
func oldJobs(t *testing.T, n *Node) map[string]JobStatus {
	t.Helper()
	for end := time.Now().Add(testTimeout); ; time.Sleep(10 * time.Millisecond) {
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
	history, err := n.Explain(t.Context(), job, nil)
	must(t, err)
	if history.Job.Name != name {
		t.Errorf("explained as %q, not %q", history.Job.Name, name)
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

// checkLegacyPins checks that legacy content is listed, becomes an ordinary pin, and can be unpinned
// both before and after that.
func checkLegacyPins(t *testing.T, n *Node) {
	t.Helper()
	songs, numbers := parse(t, oldSongs), parse(t, oldNumbers)
	left := func(c protocol.CID) (pins []Pin) {
		pins, err := n.Pins(t.Context(), c)
		must(t, err)
		return pins
	}
	for _, c := range []protocol.CID{songs, numbers} {
		if pins := left(c); len(pins) != 1 || !pins[0].Left || pins[0].Made {
			t.Errorf("%s has pins %+v", c, pins)
		}
	}
	must(t, n.Unpin(t.Context(), songs))
	must(t, n.core.Content.AdoptLegacy(t.Context()))
	if pins := left(songs); len(pins) != 0 {
		t.Errorf("unpinned content has pins %+v", pins)
	}
	if pins := left(numbers); len(pins) != 1 || pins[0].Left {
		t.Errorf("legacy content has pins %+v, want an ordinary pin", pins)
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
	if here, _ := n.core.Store.Has(t.Context(), numbers); here {
		t.Error("unpinned content was not collected")
	}
}

func parse(t *testing.T, text string) protocol.CID {
	t.Helper()
	c, err := protocol.ParseCID(text)
	must(t, err)
	return c
}
