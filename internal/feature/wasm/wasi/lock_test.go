package wasi

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// TestModuleLock checks that one process compiles a module while the others wait, and
// that they wait neither forever nor for a different module.
func TestModuleLock(t *testing.T) {
	cache := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		after := func(want time.Duration, what string) {
			t.Helper()
			if took := time.Since(begun); took < want || took > want+time.Second {
				t.Errorf("%s after %v, want %v", what, took, want)
			}
		}
		first := lockModule(cache, moduleKey{1})
		lockModule(cache, moduleKey{2})()
		after(0, "another module's turn")
		time.AfterFunc(20*time.Second, first)
		second := lockModule(cache, moduleKey{1})
		after(20*time.Second, "the next turn")
		lockModule(cache, moduleKey{1})()
		after(20*time.Second+maxCompileWait, "the turn behind one that hangs")
		second()
		lockModule(filepath.Join(cache, "missing"), moduleKey{1})()
		after(20*time.Second+maxCompileWait, "the turn in a directory that is gone")
	})
	if left, err := os.ReadDir(cache); len(left) > 0 || err != nil {
		t.Errorf("leftover locks: %v, %v", left, err)
	}
}
