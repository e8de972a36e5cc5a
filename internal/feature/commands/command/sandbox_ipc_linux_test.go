//go:build e2e

package command

import (
	"fmt"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

func TestSystemVObjectsArePrivate(t *testing.T) {
	needs.Tools(t, "ipcmk", "ipcrm")
	asFirstAndLater(t, func(t *testing.T, c *confinedPool) {
		outside := must(unix.SysvShmGet(unix.IPC_PRIVATE, 56, 0o600))
		t.Cleanup(func() { _, _ = unix.SysvShmCtl(outside, unix.IPC_RMID, nil) })
		script := fmt.Sprintf(`ipcrm -m %d && echo removed
			ipcmk -M 56 >&2 && echo segment
			ipcmk -S 1 >&2 && echo semaphore
			ipcmk -Q >&2 && echo queue
			`, outside)
		if !c.policy.Layers.Namespaces {
			c.wantOutput(t, script+"echo refused", "refused\n")
			return
		}
		const count = "cat /proc/sysvipc/shm /proc/sysvipc/sem | grep -v key | wc -l"
		for range 2 {
			c.wantOutput(t, script+count, "segment\nsemaphore\n2\n")
			c.wantOutput(t, count, "0\n")
		}
	})
}

func TestDetachedSegmentsCountAsMemory(t *testing.T) {
	needs.Tools(t, "python3")
	const script = `python3 -c '
import ctypes, time
libc = ctypes.CDLL(None)
libc.shmat.restype = ctypes.c_void_p
for _ in range(20):
    address = libc.shmat(libc.shmget(0, 4 << 20, 0o600), None, 0)
    ctypes.memset(address, 1, 4 << 20)
    libc.shmdt(ctypes.c_void_p(address))
time.sleep(60)'`
	withNamespaces(t, func(t *testing.T, c *confinedPool) {
		run := subprocess.Run{Program: Single{Text: script, Setup: Setup{Sandbox: c.policy}}, Limits: protocol.Limits{Memory: 64 << 20}}
		wantKind(t, runWith(t, c.Pool, run, ""), protocol.FailMemory)
	})
}
