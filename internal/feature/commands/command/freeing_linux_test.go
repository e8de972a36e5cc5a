package command

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFreerClosesWhatItHolds(t *testing.T) {
	dir := t.TempDir()
	must(0, os.Symlink(dir, dir+"/link"))
	countOpen := func() (n int) {
		for _, fd := range must(filepath.Glob("/proc/self/fd/*")) {
			if target, _ := os.Readlink(fd); target == must(filepath.EvalSymlinks(dir)) {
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
