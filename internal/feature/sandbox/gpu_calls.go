//go:build linux && (amd64 || arm64)

package sandbox

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/feature/sandbox/seccomp"
)

// CUDA names its threads through /proc, and does not start if it cannot. For user 0, the right to write there would
// include the machine's settings, even without capabilities. The supervisor then opens only those names.

// threadName matches the file with a thread's name. Its groups are the process, and the path below that.
var threadName = regexp.MustCompile(`^/proc/(self|\d+)/(task/\d+/comm)$`)

// writesProc reports whether the command may write to /proc.
func (p *Policy) writesProc() bool { return len(p.GPUs) > 0 && os.Geteuid() != 0 }

// driverVersion finds the major version in the description of NVIDIA's module.
var driverVersion = regexp.MustCompile(`\s(\d{3,})\.\d`)

// needsThreadNames reports whether a driver may fail without them. Commands with other drivers are spared the
// supervision of their opens, which a signal can interrupt.
func needsThreadNames(devices []string, version string) bool {
	const firstVersion = 570
	if m := driverVersion.FindStringSubmatch(version); m != nil {
		if major, _ := strconv.Atoi(m[1]); major < firstVersion {
			return false
		}
	}
	return slices.ContainsFunc(devices, func(path string) bool { return filepath.Base(path) == "nvidiactl" })
}

// gpuOpenClauses select the further calls that the supervisor sees when a command with GPUs opens a file.
func (p *Policy) gpuOpenClauses(flags int) []clause {
	if len(p.GPUs) == 0 || !p.Layers.Supervisor {
		return nil
	}
	opens := func(mode uint32) condition {
		return seccomp.Masked(flags, unix.O_ACCMODE|unix.O_EXCL|unix.O_APPEND, mode)
	}
	version, _ := os.ReadFile("/proc/driver/nvidia/version")
	if p.writesProc() || !needsThreadNames(p.GPUs, string(version)) { // NCCL opens the shared memory of its peers without shm_open
		return []clause{when(p.withoutNamespaces(notify), opens(unix.O_RDWR))}
	}
	return []clause{when(notify, opens(unix.O_RDWR)), when(notify, opens(unix.O_WRONLY))}
}

// open answers openat.
func (s *supervisor) open(c *call) error {
	if len(s.box.policy.GPUs) > 0 {
		path, _ := c.path(1) // the kernel reports a bad one
		if m := threadName.FindStringSubmatch(path); m != nil {
			return openThreadName(c, m[1], m[2])
		}
	}
	if s.box.policy.Layers.Namespaces {
		return errContinue
	}
	return s.openShared(c)
}

// openThreadName opens the name of one of the caller's threads. The kernel lets no other process write to it.
func openThreadName(c *call, process, name string) error {
	caller, err := processOf(int(c.thread))
	if err != nil {
		return err
	}
	if process != "self" && process != strconv.Itoa(caller) {
		return errContinue
	}
	fd, err := unix.Open(proc.Path(caller, name), c.int(2)&unix.O_ACCMODE|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return c.returnCopy(fd, c.int(2))
}
