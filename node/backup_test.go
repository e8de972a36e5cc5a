package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const backupFileSize = 1 << 20

func numberedContent(i int) []byte {
	content := make([]byte, backupFileSize)
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(content)
	return content
}

// writeNumbered stores a file and a key.
func writeNumbered(ctx context.Context, n *Node, dir string, i int) error {
	name := fmt.Sprint("/", i)
	if err := os.WriteFile(dir+name, numberedContent(i), 0o600); err != nil {
		return err
	}
	if _, err := n.Tree().Put(ctx, dir+name, name, PutOptions{}, nil); err != nil {
		return err
	}
	_, err := n.KV().Put(ctx, name, []byte(name))
	return err
}

func wantNumbered(t *testing.T, n *Node, from, to int) {
	t.Helper()
	dir := t.TempDir()
	for i := from; i < to; i++ {
		name := fmt.Sprint("/", i)
		_, err := n.Tree().Get(t.Context(), name, dir+name, false, nil)
		must(t, err)
		got, err := os.ReadFile(dir + name)
		must(t, err)
		value, err := n.KV().Get(t.Context(), name)
		must(t, err)
		if !bytes.Equal(got, numberedContent(i)) || string(value.Value) != name {
			t.Errorf("%s is restored as %d other bytes, with the key %q", name, len(got), value.Value)
		}
	}
}

func restoredCopy(t *testing.T, backup string, cfg Config) *Node {
	t.Helper()
	cfg.Dir = filepath.Join(t.TempDir(), "restored")
	must(t, os.CopyFS(cfg.Dir, os.DirFS(backup)))
	return startNode(t, nil, cfg)
}

// TestBackupUnderWrites also removes and collects a file as soon as the backup has begun.
func TestBackupUnderWrites(t *testing.T) {
	n, local, backup := startNode(t, nil, Config{}), t.TempDir(), filepath.Join(t.TempDir(), "backup")
	const before = 12
	for i := range before {
		must(t, writeNumbered(t.Context(), n, local, i))
	}
	var writers sync.WaitGroup
	var acknowledged atomic.Int64
	acknowledged.Store(before)
	writers.Go(func() {
		for i := before; i < 2*before && writeNumbered(t.Context(), n, local, i) == nil; i++ {
			acknowledged.Add(1)
		}
	})
	disturb := sync.OnceFunc(func() {
		must(t, n.Tree().Remove(t.Context(), fmt.Sprint("/", before-1), false))
		writers.Go(func() { _, _ = n.Collect(t.Context(), CollectOptions{All: true}) })
	})
	wanted := int(acknowledged.Load())
	_, err := n.Backup(t.Context(), backup, func(int64, int64) { disturb() })
	must(t, err)
	writers.Wait()

	id := n.ID()
	must(t, n.Close())
	restored := restoredCopy(t, backup, Config{})
	wantNumbered(t, restored, 0, wanted)
	if restored.ID() != id {
		t.Errorf("the restored node is %s, want %s", restored.ID(), id)
	}
}

func TestLaterBackupCopiesOnlyWhatIsNew(t *testing.T) {
	n, local, backup := startNode(t, nil, Config{}), t.TempDir(), t.TempDir()
	for i := range 6 {
		must(t, writeNumbered(t.Context(), n, local, i))
	}
	first, err := n.Backup(t.Context(), backup, nil)
	must(t, err)

	must(t, writeNumbered(t.Context(), n, local, 6))
	interrupted, cancel := context.WithCancel(t.Context())
	if _, err := n.Backup(interrupted, backup, func(int64, int64) { cancel() }); !errors.Is(err, context.Canceled) {
		t.Fatalf("an interrupted backup returned %v", err)
	}
	earlier := restoredCopy(t, backup, Config{})
	wantNumbered(t, earlier, 0, 6)
	must(t, earlier.Close())

	for i := range 3 {
		must(t, n.Tree().RemovePermanently(t.Context(), fmt.Sprint("/", i), false))
	}
	_, err = n.Collect(t.Context(), CollectOptions{All: true})
	must(t, err)
	second, err := n.Backup(t.Context(), backup, nil)
	must(t, err)
	if first.CopiedBytes < 6*backupFileSize || second.CopiedBytes > 3*backupFileSize/2 || second.Bytes > 5*backupFileSize {
		t.Errorf("the first backup is %+v, and the second %+v", first, second)
	}
	must(t, n.Close())
	wantNumbered(t, restoredCopy(t, backup, Config{}), 3, 7)
}

func TestRestoredNodeHoldsItsJobs(t *testing.T) {
	var runs atomic.Int64
	var isRestored atomic.Bool
	cfg := Config{Funcs: map[string]Func{"once": func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
		runs.Add(1)
		if !isRestored.Load() {
			<-ctx.Done()
		}
		return ctx.Err()
	}}}
	n, backup := startNode(t, nil, cfg), t.TempDir()
	input, _ := writeLines(t, 1)
	job, err := n.Submit(t.Context(), JobSpec{Map: ProgramSpec{Kind: protocol.Func, Func: "once"}, Inputs: []string{input}}, nil)
	must(t, err)
	waitFor(t, "the task runs", func() bool { return runs.Load() == 1 })
	_, err = n.Backup(t.Context(), backup, nil)
	must(t, err)
	must(t, n.Close())

	isRestored.Store(true)
	restored := restoredCopy(t, backup, cfg)
	waitFor(t, "the job waits for the paused node", func() bool {
		st, _ := restored.JobStatus(t.Context(), job)
		return st.Waiting != ""
	})
	if runs.Load() != 1 || restored.Status().Paused == nil {
		t.Fatalf("before Resume, the task has run %d times, and the pause is %v", runs.Load(), restored.Status().Paused)
	}
	must(t, restored.Resume(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = restored.Wait(ctx, job, nil)
	must(t, err)
}

func TestBackupOverwritesNothingElse(t *testing.T) {
	n, other := startNode(t, nil, Config{}), startNode(t, nil, Config{})
	must(t, writeNumbered(t.Context(), n, t.TempDir(), 0))
	others, documents, unfinished := t.TempDir(), t.TempDir(), t.TempDir()
	_, err := other.Backup(t.Context(), others, nil)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(documents, "name"), []byte("mine"), 0o600))
	for _, dir := range []string{others, documents, other.Status().Dir, filepath.Join(n.Status().Dir, "inside")} {
		if _, err := n.Backup(t.Context(), dir, nil); !errors.Is(err, ErrInput) {
			t.Errorf("a backup to %s returned %v", dir, err)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	if _, err := n.Backup(ctx, unfinished, func(int64, int64) { cancel() }); err == nil {
		t.Fatal("the backup was not interrupted")
	}
	if _, err := New(Config{Dir: unfinished}); !errors.Is(err, ErrInput) {
		t.Errorf("a node starts from an unfinished backup with %v", err)
	}
	must(t, os.RemoveAll(filepath.Join(others, "store", "meta")))
	for _, dir := range []string{unfinished, others} {
		if _, err := CheckDir(t.Context(), dir, 0, nil); !errors.Is(err, ErrInput) {
			t.Errorf("the check of the incomplete backup %s returned %v", dir, err)
		}
	}
}

func TestBackupKeepsWhatTheNodeHasLost(t *testing.T) {
	n, backup := startNode(t, nil, Config{}), t.TempDir()
	must(t, writeNumbered(t.Context(), n, t.TempDir(), 0))
	_, err := n.Backup(t.Context(), backup, nil)
	must(t, err)

	files, err := filepath.Glob(filepath.Join(n.Status().Dir, "store", "blocks", "*", "*.data"))
	must(t, err)
	must(t, os.WriteFile(files[0], []byte("rotten"), 0o600))
	scrubbed, err := n.Scrub(t.Context(), 0, nil)
	must(t, err)
	if _, err := n.Backup(t.Context(), t.TempDir(), nil); err == nil || len(scrubbed.Damaged) != 1 {
		t.Errorf("a new backup lacks %v, and returned %v", scrubbed.Damaged, err)
	}
	_, err = n.Backup(t.Context(), backup, nil)
	must(t, err)
	must(t, n.Close())
	wantNumbered(t, restoredCopy(t, backup, Config{}), 0, 1)
}
