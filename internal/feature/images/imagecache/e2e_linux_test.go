//go:build e2e

package imagecache

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/feature/images/imagetest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestUnprivileged repeats the tests as a user to whom the modes of files apply.
func TestUnprivileged(t *testing.T) {
	const nobody = 65534
	if os.Geteuid() != 0 {
		needs.NotRun(t, "only root can change its user; the other tests already run without rights")
	}
	home, err := os.MkdirTemp("", "images-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(home)
	run(t, "install", "-m", "755", fmt.Sprintf("/proc/%d/exe", os.Getpid()), filepath.Join(home, "test"))
	if err := os.Chown(home, nobody, nobody); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("./test", "-test.skip", "^Test(Unprivileged|TreesEqualUmoci)$")
	cmd.Dir, cmd.Env = home, []string{"TMPDIR=" + home}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func run(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
}

func TestTreesEqualUmoci(t *testing.T) {
	needs.Time(t, "it needs umoci")
	needs.Tools(t, "umoci", "tar")
	for name, c := range trees {
		if name != "compressions" { // umoci adds only plain archives
			t.Run(name, func(t *testing.T) { compareWithUmoci(t, c.layers) })
		}
	}
	t.Run("this machine's files", func(t *testing.T) {
		system := filepath.Join(t.TempDir(), "system.tar")
		run(t, "tar", "-C", "/", "-cf", system, "usr/sbin", "usr/share/misc", "etc/alternatives")
		blob, err := os.ReadFile(system)
		if err != nil {
			t.Fatal(err)
		}
		compareWithUmoci(t, layers{imagetest.Plain(blob), archive(file("usr/.wh.share", ""), file("etc/alternatives/.wh..wh..opq", ""))})
	})
}

// compareWithUmoci allows two differences: files lose their setuid and setgid bits, and no directory
// has the time of unpacking.
func compareWithUmoci(t *testing.T, all layers) {
	scratch, began := t.TempDir(), time.Now()
	layout, bundle, blob := filepath.Join(scratch, "oci"), filepath.Join(scratch, "bundle"), filepath.Join(scratch, "layer.tar")
	defer filetree.RemoveAll(bundle)
	run(t, "umoci", "init", "--layout", layout)
	run(t, "umoci", "new", "--image", layout+":x")
	for _, l := range all {
		if err := os.WriteFile(blob, l.Blob, 0o600); err != nil {
			t.Fatal(err)
		}
		run(t, "umoci", "raw", "add-layer", "--image", layout+":x", blob)
	}
	run(t, "sh", "-c", `umask 022; exec umoci raw unpack --rootless --image "$0" "$1"`, layout+":x", bundle)
	ours, theirs := imagetest.Describe(t, newFixture(t).mustProvide(all...)), imagetest.Describe(t, bundle)
	for name, want := range theirs {
		got := ours[name]
		if !want.Mode.IsDir() {
			want.Mode &^= fs.ModeSetuid | fs.ModeSetgid
		}
		if want.Mode.IsDir() && want.Time.After(began) {
			want.Time = got.Time
		}
		if got != want {
			t.Errorf("%q is %+v, but umoci makes %+v", name, got, want)
		}
	}
	if len(ours) != len(theirs) {
		t.Errorf("the tree has %d paths, but umoci makes %d", len(ours), len(theirs))
	}
}
