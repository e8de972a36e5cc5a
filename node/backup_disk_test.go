package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/storage"
)

// flatten leaves of a directory only what exFAT can store: no links, the same mode for all, and other times.
func flatten(t *testing.T, dir string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !d.IsDir() && !d.Type().IsRegular() {
			return fmt.Errorf("%s has the type %v", path, d.Type())
		}
		return errors.Join(os.Chmod(path, 0o777), os.Chtimes(path, time.Unix(1e9, 0), time.Unix(1e9, 0)))
	}))
}

func TestBackupNeedsOnlyFiles(t *testing.T) {
	n, local, backup := startNode(t, nil, Config{}), t.TempDir(), t.TempDir()
	dir := n.Status().Dir
	must(t, writeNumbered(t.Context(), n, local, 0))
	small, random := make([]byte, 3000), rand.NewChaCha8([32]byte{})
	for range 300 { // these are stored in the database
		_, _ = random.Read(small)
		_, _, err := storage.Write(t.Context(), n.core.Store, strings.NewReader(string(small)))
		must(t, err)
	}
	must(t, n.Close())
	n = startNode(t, nil, Config{Dir: dir}) // this moves them from the log to a table

	must(t, os.Mkdir(dir+"/hooks", 0o755))
	for name, mode := range map[string]fs.FileMode{"notify.sh": 0o755, "hooks/mail": 0o700, "hooks/address": 0o644, "old": 0o644} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(name), mode))
	}
	must(t, os.Symlink("hooks/mail", dir+"/alert"))
	must(t, os.WriteFile(dir+"/tmp/scratch", nil, 0o600))
	first, err := n.Backup(t.Context(), backup, nil)
	must(t, err)

	flatten(t, backup)
	must(t, os.WriteFile(backup+"/README", nil, 0o644))
	must(t, os.Remove(dir+"/old"))
	second, err := n.Backup(t.Context(), backup, nil)
	must(t, err)
	if second.CopiedBytes > 100<<10 || first.CopiedBytes < backupFileSize+300*3000 {
		t.Errorf("the first backup is %+v, and the second %+v", first, second)
	}
	for name, want := range map[string]bool{"README": true, "old": false, "tmp": false, "tasks": false, "crash": false, "guests": false} {
		if _, err := os.Stat(filepath.Join(backup, name)); (err == nil) != want {
			t.Errorf("looking for %s in the backup returns %v", name, err)
		}
	}

	must(t, n.Close())
	flatten(t, backup)
	wantNumbered(t, startNode(t, nil, Config{Dir: backup}), 0, 1)
	modes := map[string]fs.FileMode{
		".": 0o700, "mesh": 0o700, "mesh/mesh.key": 0o600, "mesh/identity.key": 0o600, "store": 0o700,
		"notify.sh": 0o700, "hooks": 0o700, "hooks/mail": 0o700, "hooks/address": 0o600,
	}
	for name, want := range modes {
		info, err := os.Stat(filepath.Join(backup, name))
		must(t, err)
		if info.Mode().Perm() != want {
			t.Errorf("%s is restored with the mode %v, want %v", name, info.Mode(), want)
		}
	}
	target, _ := os.Readlink(backup + "/alert")
	if text, err := os.ReadFile(backup + "/alert"); string(text) != "hooks/mail" || target != "hooks/mail" {
		t.Errorf("the link leads to %q, which has %q (%v)", target, text, err)
	}
}

// A file of the user's that fails must not cost the backup.
func TestBackupNamesAFileThatItLacks(t *testing.T) {
	n, backup := startNode(t, nil, Config{}), t.TempDir()
	must(t, writeNumbered(t.Context(), n, t.TempDir(), 0))
	must(t, os.Symlink("\xff", n.Status().Dir+"/odd"))
	if _, err := n.Backup(t.Context(), backup, nil); err == nil || !strings.Contains(err.Error(), `"odd"`) {
		t.Errorf("the backup returned %v", err)
	}
	must(t, n.Close())
	wantNumbered(t, restoredCopy(t, backup, Config{}), 0, 1)
}

// A pipe from which nothing comes stands in for a disk that does not answer.
func TestStalledBackupBlocksOnlyItself(t *testing.T) {
	t.Parallel()
	n, stalled := startNode(t, nil, Config{}), t.TempDir()
	must(t, syscall.Mkfifo(stalled+"/backup.json", 0o600))
	ended := make(chan error, 1)
	go func() {
		_, err := n.Backup(context.Background(), stalled, nil)
		ended <- err
	}()
	var pipe *os.File
	waitFor(t, "the backup reads the pipe", func() bool {
		pipe, _ = os.OpenFile(stalled+"/backup.json", os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return pipe != nil
	})
	defer pipe.Close()

	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	must(t, writeNumbered(ctx, n, t.TempDir(), 0))
	_, err := n.Collect(ctx, CollectOptions{All: true})
	must(t, err)
	_, err = n.Backup(ctx, t.TempDir(), nil)
	must(t, err)
	must(t, n.Close())
	if err := <-ended; !errors.Is(err, storage.ErrClosed) {
		t.Errorf("the stalled backup returned %v", err)
	}
}

// A backup keeps what was deleted after its start, unless it stalls. Then the node gets the space, and the backup starts over.
func TestBackupKeepsGarbageUntilItStalls(t *testing.T) {
	const files = 12 // more blocks than are copied at once
	for name, stall := range map[string]time.Duration{"working": time.Hour, "stalled": time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			n, local, backup := startNode(t, nil, Config{}), t.TempDir(), t.TempDir()
			for i := range files {
				must(t, writeNumbered(t.Context(), n, local, i))
			}
			collect := func() bool {
				_, err := n.Collect(t.Context(), CollectOptions{All: true})
				must(t, err)
				_, size := n.core.Store.Stats()
				return size < 2*backupFileSize
			}
			source, kept := n.backupSource(), files
			source.Stall = stall
			disturb := sync.OnceFunc(func() {
				for i := 1; i < files; i++ {
					must(t, n.Tree().RemovePermanently(t.Context(), fmt.Sprint("/", i), false))
				}
				if !collect() && name == "stalled" {
					waitFor(t, "the node has the space", collect)
				}
				if name == "stalled" {
					kept = 1
				}
			})
			_, err := source.To(t.Context(), backup, func(int64, int64) { disturb() })
			must(t, err)
			waitFor(t, "the backup keeps no garbage", collect)
			must(t, n.Close())
			wantNumbered(t, restoredCopy(t, backup, Config{}), 0, kept)
		})
	}
}
