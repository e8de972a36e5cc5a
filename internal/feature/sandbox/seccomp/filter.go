//go:build linux && (amd64 || arm64)

package seccomp

import (
	"fmt"
	"math"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Action is a seccomp filter's verdict.
type Action uint32

// The verdicts that need no argument.
const (
	Allow  Action = unix.SECCOMP_RET_ALLOW
	Notify Action = unix.SECCOMP_RET_USER_NOTIF // the supervisor decides
	Denied        = unix.SECCOMP_RET_ERRNO | Action(unix.EPERM)
)

// Fail returns the action that makes a call fail with an error number.
func Fail(errno unix.Errno) Action { return unix.SECCOMP_RET_ERRNO | Action(errno) }

// Condition holds if the masked low 32 bits of an argument equal value. The kernel ignores the
// other bits of all arguments that the filter tests.
type Condition struct {
	arg         int
	mask, value uint32
}

// Masked returns the condition that the bits of an argument in mask have a value.
func Masked(arg int, mask, value uint32) Condition { return Condition{arg, mask, value} }

// Equals returns the condition that an argument has a value.
func Equals(arg int, value uint32) Condition { return Condition{arg, math.MaxUint32, value} }

// HasFlags returns the condition that an argument has all of the flags.
func HasFlags(arg int, flags uint32) Condition { return Condition{arg, flags, flags} }

// Clause selects an action if all of its conditions hold.
type Clause struct {
	then Action
	when []Condition
}

// When returns the clause that selects an action if all conditions hold.
func When(then Action, all ...Condition) Clause { return Clause{then, slices.Clone(all)} }

// Filter decides the system calls of a thread and its descendants; see seccomp(2).
type Filter struct {
	arch, last uint32
	rules      []rule
	otherwise  Action
}

// rule decides one system call.
type rule struct {
	number    uint32
	clauses   []Clause
	otherwise Action
}

// New returns a filter that refuses the system calls of other architectures, such as 32-bit x86,
// and those that are newer than last. Programs treat ENOSYS as a sign of an older kernel.
func New(arch, last uint32) Filter { return Filter{arch: arch, last: last, otherwise: Denied} }

// Rule decides one system call: by the first clause that holds, or else by otherwise. Of two rules for one call,
// the first counts.
func (f *Filter) Rule(number uint32, otherwise Action, clauses ...Clause) {
	f.rules = append(f.rules, rule{number, slices.Clone(clauses), otherwise})
}

// Always decides system calls regardless of their arguments.
func (f *Filter) Always(a Action, numbers ...uint32) {
	for _, number := range numbers {
		f.Rule(number, a)
	}
}

// Otherwise sets the action for the system calls without a rule. The default is Denied.
func (f *Filter) Otherwise(a Action) { f.otherwise = a }

// Install applies the filter to the calling thread, with the flags of seccomp(2). If those ask for a listener,
// it returns the descriptor on which a supervisor receives system calls.
func (f *Filter) Install(flags uintptr) (listener *os.File, err error) {
	code := f.compile()
	header := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&header)))
	switch {
	case errno == unix.EBUSY:
		return nil, fmt.Errorf("this process already has a seccomp supervisor, as it does in another sandbox and on WSL with mirrored networking: %w", errno)
	case errno != 0:
		return nil, fmt.Errorf("installing a seccomp filter: %w", errno)
	case flags&unix.SECCOMP_FILTER_FLAG_NEW_LISTENER == 0:
		return nil, nil
	}
	if err := unix.SetNonblock(int(fd), true); err != nil { // so that Close interrupts a wait
		_ = unix.Close(int(fd))
		return nil, err
	}
	return os.NewFile(fd, "seccomp"), nil
}
