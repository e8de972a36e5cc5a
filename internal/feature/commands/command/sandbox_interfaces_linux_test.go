//go:build e2e

package command

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestNetworkTaskOnlyListsInterfaces runs itself as user 0 of a network namespace of its own. The node may
// then change the interfaces, and no mistake reaches the machine's.
func TestNetworkTaskOnlyListsInterfaces(t *testing.T) {
	const insideVar = "MESHNODE_TEST_OWN_NETWORK"
	needs.Tools(t, "python3", "ip")
	if os.Getenv(insideVar) == "" {
		cmd := exec.Command("/proc/self/exe", "-test.run", "^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), insideVar+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}},
		}
		if out, err := cmd.CombinedOutput(); cmd.ProcessState == nil {
			needs.NotRun(t, "cannot create a network namespace: %v", err)
		} else if err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	program := Single{Text: "python3 interfaces.py", Setup: shipping(subprocess.File{Name: "interfaces.py", Path: "testdata/interfaces.py"})}
	for mode := range modes {
		t.Run(mode, func(t *testing.T) {
			c, confined := newConfinedPool(t, mode), program
			c.policy.Network = true
			confined.Sandbox = c.policy
			r := runWith(t, c.Pool, subprocess.Run{Program: confined}, "")
			if wantKind(t, r, ""); r.Out != "" {
				t.Errorf("these changes succeeded: %q", r.Out)
			}
		})
	}
	free := runWith(t, newTestPool(t, subprocess.Config{}), subprocess.Run{Program: program}, "")
	if free.Out != "link\naddress\nioctl\nannouncement\n" {
		t.Errorf("without a sandbox, only these changes succeeded: %q\n%s", free.Out, free.Log)
	}
}
