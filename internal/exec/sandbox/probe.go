//go:build linux && (amd64 || arm64)

package sandbox

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// abiVar lowers the version of Landlock that is used, so that tests can imitate older kernels.
const abiVar = "MESHNODE_TEST_LANDLOCK_ABI"

// Probe tries every layer of the sandbox, and returns the version of Landlock. It fails with
// ErrUnsupported and the reason.
func Probe() (abi int, err error) {
	if abi, err = landlockABI(); err == nil {
		err = errors.Join(probeLayers(&Policy{ABI: abi}), probeSupervisor())
	}
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	return abi, nil
}

func landlockABI() (int, error) {
	version, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	switch errno {
	case 0:
	case unix.EOPNOTSUPP:
		return 0, errors.New("the kernel was started without Landlock; add landlock to its lsm= parameter")
	default:
		return 0, fmt.Errorf("the kernel or this container does not offer Landlock: %w", errno)
	}
	abi := int(version)
	if limit, err := strconv.Atoi(os.Getenv(abiVar)); err == nil {
		abi = min(abi, limit)
	}
	if abi < abiTruncate {
		return 0, fmt.Errorf("the kernel has Landlock version %d, but version %d (Linux 6.2) is needed", abi, abiTruncate)
	}
	return abi, nil
}

func probeLayers(p *Policy) error {
	rules, err := newRuleset(p, nil)
	if err != nil {
		return err
	}
	defer rules.close()
	done := make(chan error, 1)
	onOwnThread(func() {
		listener, err := confineThread(rules, p)
		if err == nil {
			err = listener.Close()
		}
		done <- err
	})
	return <-done
}

// probeSupervisor checks that a process may read the memory and descriptors of its descendants.
func probeSupervisor() error {
	text, _ := os.ReadFile("/proc/sys/kernel/yama/ptrace_scope") // missing without Yama
	if scope := strings.TrimSpace(string(text)); scope == "3" || scope == "2" && os.Geteuid() != 0 {
		return fmt.Errorf("kernel.yama.ptrace_scope is %s, so the node cannot supervise its own commands", scope)
	}
	self, err := unix.PidfdOpen(os.Getpid(), 0)
	if err != nil {
		return fmt.Errorf("pidfd_open is not available: %w", err)
	}
	defer unix.Close(self)
	fd, err := unix.PidfdGetfd(self, self, 0)
	if err != nil {
		return fmt.Errorf("pidfd_getfd is not available (a container may need the capability SYS_PTRACE): %w", err)
	}
	return unix.Close(fd)
}
