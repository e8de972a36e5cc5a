//go:build linux && (amd64 || arm64)

package sandbox

import (
	"fmt"
	"math"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// action is a seccomp filter's verdict.
type action uint32

const (
	allow  action = unix.SECCOMP_RET_ALLOW
	notify action = unix.SECCOMP_RET_USER_NOTIF // the supervisor decides
	denied        = unix.SECCOMP_RET_ERRNO | action(unix.EPERM)
)

func fail(errno unix.Errno) action { return unix.SECCOMP_RET_ERRNO | action(errno) }

// condition holds if the masked low 32 bits of an argument equal value. The kernel ignores the
// other bits of all arguments that the filter tests.
type condition struct {
	arg         int
	mask, value uint32
}

func equals(arg int, value uint32) condition { return condition{arg, math.MaxUint32, value} }

func hasFlags(arg int, flags uint32) condition { return condition{arg, flags, flags} }

// clause selects an action if all of its conditions hold.
type clause struct {
	then action
	when []condition
}

func when(then action, all ...condition) clause { return clause{then, all} }

// Offsets in struct seccomp_data, on a little-endian machine.
const (
	offsetNumber = 0
	offsetArch   = 4
	offsetArgs   = 16
)

// filter is a seccomp program; see seccomp(2).
type filter []unix.SockFilter

func load(offset int) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: uint32(offset)}
}

func verdict(a action) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: uint32(a)}
}

// skipUnless skips n instructions unless the loaded value passes a comparison with k.
func skipUnless(comparison uint16, k uint32, n int) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_JMP | comparison | unix.BPF_K, K: k, Jf: uint8(n)}
}

// filterPrologue refuses the system calls of other architectures, such as 32-bit x86, and those
// that are newer than last. Programs treat ENOSYS as a sign of an older kernel.
func filterPrologue(arch, last uint32) filter {
	return filter{
		load(offsetArch),
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: arch, Jt: 1},
		verdict(fail(unix.ENOSYS)),
		load(offsetNumber),
		skipUnless(unix.BPF_JGT, last, 1),
		verdict(fail(unix.ENOSYS)),
	}
}

// rule decides one system call: by the first clause that holds, or else by otherwise.
func (f *filter) rule(number uint32, otherwise action, clauses ...clause) {
	var body filter
	for _, c := range clauses {
		tail := filter{verdict(c.then)}
		for _, cond := range slices.Backward(c.when) {
			tail = append(filter{
				load(offsetArgs + 8*cond.arg),
				{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: cond.mask},
				skipUnless(unix.BPF_JEQ, cond.value, len(tail)),
			}, tail...)
		}
		body = append(body, tail...)
	}
	body = append(body, verdict(otherwise))
	*f = append(append(*f, skipUnless(unix.BPF_JEQ, number, len(body))), body...)
}

// always decides system calls regardless of their arguments.
func (f *filter) always(a action, numbers ...uint32) {
	for _, number := range numbers {
		f.rule(number, a)
	}
}

// install applies the filter to the calling thread. If the layers have a supervisor, it returns the descriptor
// on which that receives system calls.
func (f filter) install(l Layers) (listener *os.File, err error) {
	program := unix.SockFprog{Len: uint16(len(f)), Filter: &f[0]}
	var flags uintptr
	if l.Supervisor {
		flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER
	}
	if l.Supervisor && !l.Interruptible { // otherwise a call that a signal restarts runs twice
		flags |= unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno == unix.EBUSY {
		return nil, fmt.Errorf("this process already has a seccomp supervisor, as it does in another sandbox and on WSL with mirrored networking: %w", errno)
	} else if errno != 0 {
		return nil, fmt.Errorf("installing a seccomp filter: %w", errno)
	} else if !l.Supervisor {
		return nil, nil
	}
	if err := unix.SetNonblock(int(fd), true); err != nil { // so that Close interrupts a wait
		_ = unix.Close(int(fd))
		return nil, err
	}
	return os.NewFile(fd, "seccomp"), nil
}
