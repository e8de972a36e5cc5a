package unixfs

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/internal/core/data/extent"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// importers are the two ways to import. The one in place checks the leaves that it is given.
var importers = map[string]func(ctx context.Context, path string, report func(int64)) (Imported, error){
	"copy": func(ctx context.Context, path string, report func(int64)) (Imported, error) {
		return Import(ctx, newMemory(), path, report)
	},
	"in place": func(ctx context.Context, path string, report func(int64)) (Imported, error) {
		return ImportInPlace(ctx, newMemory(), func(_ context.Context, f *os.File, leaves []extent.Extent) error {
			defer f.Close()
			for _, leaf := range leaves {
				if data, err := leaf.Read(f, make([]byte, ChunkSize)); err != nil || !leaf.CID.Verify(data) {
					return errors.Join(errors.New("a leaf does not match the file"), err)
				}
			}
			return nil
		}, path, report)
	},
}

func TestImportsMatchWrite(t *testing.T) {
	for _, size := range []int{0, 1, ChunkSize, ChunkSize + 1, 3 * ChunkSize} {
		data, path := dagtest.Noise(1, size), filepath.Join(t.TempDir(), "file")
		ok(t, os.WriteFile(path, data, 0o600))
		root, _, err := Write(t.Context(), newMemory(), bytes.NewReader(data))
		ok(t, err)
		for name, run := range importers {
			reported := int64(0)
			got, err := run(t.Context(), path, func(n int64) { reported = n })
			ok(t, err)
			equal(t, name, got, Imported{Root: root, Bytes: int64(size), Files: 1})
			equal(t, name+": progress", reported, int64(size))
		}
	}
}

func TestGeneratedFileIsNotEmpty(t *testing.T) {
	if runtime.GOOS != "linux" {
		needs.NotRun(t, "it reads a file in /proc")
	}
	for name, run := range importers {
		if got, err := run(t.Context(), "/proc/version", nil); err == nil {
			t.Errorf("%s: got %d bytes, and no error", name, got.Bytes)
		}
	}
}

// TestInterruptedImportClosesItsFile interrupts an import after its first chunk, while later chunks
// still wait for a worker.
func TestInterruptedImportClosesItsFile(t *testing.T) {
	if runtime.GOOS != "linux" {
		needs.NotRun(t, "it lists open files in /proc")
	}
	for name, run := range importers {
		for _, truncate := range []bool{false, true} {
			path := filepath.Join(t.TempDir(), "file")
			ok(t, os.WriteFile(path, nil, 0o600))
			ok(t, os.Truncate(path, int64(runtime.GOMAXPROCS(0)+16)*ChunkSize))
			ctx, cancel := context.WithCancel(t.Context())
			_, err := run(ctx, path, func(int64) {
				if !truncate {
					cancel()
				} else if err := os.Truncate(path, 0); err != nil {
					t.Error(err)
				}
			})
			cancel()
			if err == nil || errors.Is(err, context.Canceled) == truncate {
				t.Errorf("%s, truncated %v: the error is %v", name, truncate, err)
			}
			file, err := os.Stat(path)
			ok(t, err)
			descriptors, err := filepath.Glob("/proc/self/fd/*")
			ok(t, err)
			for _, fd := range descriptors {
				if open, err := os.Stat(fd); err == nil && os.SameFile(file, open) {
					t.Errorf("%s, truncated %v: the file is still open", name, truncate)
				}
			}
		}
	}
}
