package result

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestEarlyFileHasNoName checks that a killed process would leave nothing behind.
func TestEarlyFileHasNoName(t *testing.T) {
	dir := t.TempDir()
	probe, err := os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err != nil {
		needs.NotRun(t, "the file system has no unnamed files: %v", err)
	}
	probe.Close()
	synctest.Test(t, func(t *testing.T) {
		job := fakeJob{parts: []string{"a\n", "b\n", "c\n"}, running: []int{0, 1}}
		e := job.start(t, filepath.Join(dir, "out"))
		defer e.Close()
		synctest.Wait()
		if found, err := os.ReadDir(dir); err != nil || len(found) > 0 || job.read != 2 {
			t.Errorf("after %d parts, the directory holds %v, %v", job.read, found, err)
		}
	})
}
