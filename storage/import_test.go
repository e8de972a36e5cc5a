package storage

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestDirectoryRoundTrip imports and exports a directory with links, unusual names and scripts.
func TestDirectoryRoundTrip(t *testing.T) {
	src, m := t.TempDir(), newMemory()
	files := map[string]string{"a/run.sh": "#!/bin/sh\n", "a/data": "x", `b\c`: "y", "caf\xe9": "z", "#": "#"}
	write(t, src, files)
	links := map[string]string{"latest": "a/data", "a/up": `../b\c`, "a/loop": "..", "gone": "nowhere"}
	outside := map[string]string{"etc": "/etc/passwd", "a/out": "../../x", "a/sly": "loop/../x", "self": src}
	for _, all := range []map[string]string{links, outside} {
		for name, target := range all {
			ok(t, os.Symlink(target, filepath.Join(src, name)))
		}
	}
	im, err := Import(t.Context(), m, src, nil)
	ok(t, err)
	equal(t, "files", im.Files, len(files))
	equal(t, "links left out", im.LinksLeft, len(outside))

	out := filepath.Join(t.TempDir(), "out")
	ok(t, Export(t.Context(), m, im.Root, out, nil))
	for name, text := range files {
		got, err := os.ReadFile(filepath.Join(out, name))
		ok(t, err)
		equal(t, name, string(got), text)
	}
	for name, target := range links {
		got, err := os.Readlink(filepath.Join(out, name))
		ok(t, err)
		equal(t, name, got, target)
	}
	for name := range outside {
		if _, err := os.Lstat(filepath.Join(out, name)); err == nil {
			t.Errorf("%s came back", name)
		}
	}
	for name, executable := range map[string]bool{"a/run.sh": true, "a/data": false, "#": false} {
		info, err := os.Stat(filepath.Join(out, name))
		ok(t, err)
		equal(t, name+" can be executed", info.Mode()&0o100 != 0, executable)
	}
	again, err := Import(t.Context(), m, out, nil)
	ok(t, err)
	equal(t, "root of the copy", again.Root, im.Root)

	stat, err := Stat(t.Context(), m, im.Root)
	ok(t, err)
	equal(t, "files that a job reads", stat.Files, len(files))
}

// busyStore appends to a log file while blocks are being stored.
type busyStore struct {
	*memory
	grow func()
}

func (w busyStore) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	w.grow()
	return w.memory.Add(ctx, codec, data)
}

func TestImportGrowingFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	begun := string(dagtest.Noise(1, 3*ChunkSize+7))
	ok(t, os.WriteFile(path, []byte(begun), 0o600))
	log, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	ok(t, err)
	defer log.Close()
	m := newMemory()
	im, err := Import(t.Context(), busyStore{m, func() { _, _ = log.WriteString("one more line\n") }}, path, nil)
	ok(t, err)
	want, err := Import(t.Context(), m, func() string {
		before := filepath.Join(t.TempDir(), "before")
		ok(t, os.WriteFile(before, []byte(begun), 0o600))
		return before
	}(), nil)
	ok(t, err)
	equal(t, "what was there at first", im.Root, want.Root)
}
