//go:build linux && (amd64 || arm64)

package rootfs

import (
	"os"
	"testing"
)

func TestMountAtAcceptsOnlyMountPoints(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("/", dir+"/link"); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{"/proc": true, dir: false, dir + "/link": false, dir + "/link/proc": false} {
		if _, err := MountAt(path); (err == nil) != want {
			t.Errorf("%s: got the error %v", path, err)
		}
	}
}
