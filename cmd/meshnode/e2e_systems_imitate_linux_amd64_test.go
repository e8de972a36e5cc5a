//go:build e2e

package main_test

import (
	"fmt"
	"log"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/seccomp"
)

// imitatorArg starts the arguments "SYSTEM PROGRAM ARG...", with which this test binary runs a program under the
// filter of one of imitatedKernels.
const imitatorArg = "imitate-kernel"

// imitatedKernel describes a system by the calls that it refuses. That leaves out its vendor's backports, its
// settings and its security modules.
type imitatedKernel struct {
	newestCall uint32
	landlock   int
	rules      []func(*seccomp.Filter)
}

// The newest system call of some versions of Linux.
const (
	linux4_18 = unix.SYS_RSEQ
	linux5_14 = unix.SYS_MEMFD_SECRET
	linux5_15 = unix.SYS_PROCESS_MRELEASE
	linux6_8  = unix.SYS_LSM_LIST_MODULES
)

var imitatedKernels = map[string]imitatedKernel{
	"ubuntu24":      {linux6_8, 4, []func(*seccomp.Filter){refuseMounts}}, // AppArmor allows a namespace, but not its use
	"ubuntu22":      {linux5_15, 1, []func(*seccomp.Filter){refuseKillableWaits}},
	"rhel9":         {linux5_14, 0, []func(*seccomp.Filter){refuseKillableWaits, refuseLandlock}},
	"rhel8":         {linux4_18, 0, nil},
	"docker":        {linux6_8, 4, []func(*seccomp.Filter){refuseMounts, refuseNamespaces, refuseTracing}},
	"docker-ptrace": {linux6_8, 4, []func(*seccomp.Filter){refuseMounts, refuseNamespaces}},
}

func refuseMounts(f *seccomp.Filter) {
	f.Always(seccomp.Denied, unix.SYS_MOUNT, unix.SYS_UMOUNT2, unix.SYS_PIVOT_ROOT, unix.SYS_CHROOT, unix.SYS_OPEN_TREE,
		unix.SYS_MOVE_MOUNT, unix.SYS_FSOPEN, unix.SYS_FSMOUNT, unix.SYS_MOUNT_SETATTR)
}

func refuseNamespaces(f *seccomp.Filter) {
	const kinds = unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWPID | unix.CLONE_NEWUTS
	f.Rule(unix.SYS_CLONE, seccomp.Denied, seccomp.When(seccomp.Allow, seccomp.Masked(0, kinds, 0)))
	f.Always(seccomp.Fail(unix.ENOSYS), unix.SYS_CLONE3)
	f.Always(seccomp.Denied, unix.SYS_UNSHARE, unix.SYS_SETNS)
}

func refuseKillableWaits(f *seccomp.Filter) {
	isKillable := seccomp.HasFlags(1, unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
	f.Rule(unix.SYS_SECCOMP, seccomp.Allow, seccomp.When(seccomp.Fail(unix.EINVAL), isKillable))
}

func refuseLandlock(f *seccomp.Filter) {
	f.Always(seccomp.Fail(unix.ENOSYS), unix.SYS_LANDLOCK_CREATE_RULESET)
}

func refuseTracing(f *seccomp.Filter) { f.Always(seccomp.Denied, unix.SYS_PIDFD_GETFD, unix.SYS_KCMP) }

func init() {
	if len(os.Args) > 3 && os.Args[1] == imitatorArg {
		log.Fatal(imitatedKernels[os.Args[2]].exec(os.Args[3:]))
	}
}

// exec replaces this process with a program under the filter.
func (k imitatedKernel) exec(args []string) error {
	f := seccomp.New(unix.AUDIT_ARCH_X86_64, k.newestCall)
	for _, add := range k.rules {
		add(&f)
	}
	f.Otherwise(seccomp.Allow)

	runtime.LockOSThread() // a filter belongs to a thread
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	if _, err := f.Install(0); err != nil {
		return err
	}
	return unix.Exec(args[0], args, append(os.Environ(), fmt.Sprint("MESHNODE_TEST_LANDLOCK_ABI=", k.landlock)))
}
