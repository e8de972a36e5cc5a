//go:build e2e

package ranknet

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestUnprivileged repeats the test of the private network as a user without rights.
func TestUnprivileged(t *testing.T) {
	const nobody = 65534
	if os.Geteuid() != 0 {
		needs.NotRun(t, "only root can change its user; the other tests already run without rights")
	}
	dir := must(os.MkdirTemp("", "ranknet-"))
	defer os.RemoveAll(dir)
	must(0, os.Chown(dir, nobody, nobody))
	must(0, os.CopyFS(filepath.Join(dir, "testdata"), os.DirFS("testdata")))
	must(0, os.WriteFile(filepath.Join(dir, "test"), must(os.ReadFile("/proc/self/exe")), 0o755))
	cmd := exec.Command("./test", "-test.run", "^TestPrivateNetwork$")
	cmd.Dir = dir
	cmd.Env = []string{"PATH=/usr/bin:/bin", "HOME=" + dir, needs.Everything + "=" + os.Getenv(needs.Everything)}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
