//go:build e2e

package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

const nobody = 65534

// unprivileged returns a command whose directory belongs to nobody and has a copy of these tests.
func unprivileged(t *testing.T, name string, args ...string) *exec.Cmd {
	if os.Geteuid() != 0 {
		needs.NotRun(t, "only root can change its user; the other tests already run without rights")
	}
	dir := must(os.MkdirTemp("", "sandbox-"))
	t.Cleanup(func() { os.RemoveAll(dir) })
	must(0, os.Chown(dir, nobody, nobody))
	must(0, os.Mkdir(filepath.Join(dir, "testdata"), 0o755))
	for to, from := range map[string]string{
		"test": "/proc/self/exe", "testdata/probes.py": "testdata/probes.py", echoServer.Path: echoServer.Path,
	} {
		must(0, os.WriteFile(filepath.Join(dir, to), must(os.ReadFile(from)), 0o755))
	}
	t.Parallel() // only now, because a concurrent fork would keep the copy open for writing
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, []string{"PATH=/usr/bin:/bin", "HOME=" + dir, needs.Everything + "=" + os.Getenv(needs.Everything)}
	return cmd
}

// TestUnprivilegedSandbox repeats the tests of the sandbox as a user without rights.
func TestUnprivilegedSandbox(t *testing.T) {
	cmd := unprivileged(t, "./test", "-test.run", "^Test(Sandbox|SessionHas|Dial)")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestUnprivilegedSandboxWithoutUserNamespaces repeats some where no user namespace can be created.
// The limit that it sets belongs to a namespace of its own, so the machine is not affected.
func TestUnprivilegedSandboxWithoutUserNamespaces(t *testing.T) {
	needs.Tools(t, "setpriv", "unshare")
	cmd := unprivileged(t, "sh", "-ec", fmt.Sprintf(`echo 0 >/proc/sys/user/max_user_namespaces || exit 77
		if unshare --user true; then echo "a user namespace can still be created"; exit 1; fi
		exec setpriv --reuid %d --regid %[1]d --clear-groups ./test -test.run "^TestSandbox(Denies|Allows|Separates)/^all$"`, nobody))
	ids := []syscall.SysProcIDMap{{Size: nobody + 1}}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true}
	switch out, err := cmd.CombinedOutput(); {
	case cmd.ProcessState == nil || cmd.ProcessState.ExitCode() == 77:
		needs.NotRun(t, "cannot set up a user namespace: %v %s", err, out)
	case err != nil:
		t.Errorf("%v\n%s", err, out)
	}
}
