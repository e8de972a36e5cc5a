//go:build linux && (amd64 || arm64)

package sandbox

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFreerClosesWhatItHolds(t *testing.T) {
	dir := t.TempDir()
	resolved, err := Resolve(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(dir, dir+"/link"); err != nil {
		t.Fatal(err)
	}
	countOpen := func() (n int) {
		fds, _ := filepath.Glob("/proc/self/fd/*") // the pattern is valid
		for _, fd := range fds {
			if target, _ := os.Readlink(fd); target == resolved {
				n++
			}
		}
		return n
	}
	var f dirFreer
	f.hold([]string{dir})()
	release := f.hold(append([]string{dir + "/link"}, slices.Repeat([]string{dir}, 2*maxHeldDirs)...))
	if n := countOpen(); n != maxHeldDirs-1 {
		t.Errorf("%d descriptors are open, want %d", n, maxHeldDirs-1)
	}
	release()
	f.closing.Wait()
	if n := countOpen(); n != 0 {
		t.Errorf("%d descriptors remain", n)
	}
}
