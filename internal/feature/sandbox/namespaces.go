//go:build linux && (amd64 || arm64)

package sandbox

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Isolate adds the namespaces of a policy to the attributes of the helper that will serve it. A Go program
// has threads, so it cannot enter a user namespace later. A nil policy adds nothing.
func (p *Policy) Isolate(attr *syscall.SysProcAttr) {
	if p == nil || !p.Layers.Namespaces {
		return
	}
	if p.Unconfined {
		*attr = *StageAttributes(attr)
	} else {
		p.isolateFully(attr)
	}
	if p.Image {
		allowOverlays(attr)
	}
}

// allowOverlays adds the capability with which an overlay uses its work directory. In a user namespace, that
// applies only to the user's own files.
func allowOverlays(attr *syscall.SysProcAttr) {
	if attr.Cloneflags&unix.CLONE_NEWUSER != 0 {
		attr.AmbientCaps = append(slices.Clip(attr.AmbientCaps), unix.CAP_DAC_OVERRIDE)
	}
}

func (p *Policy) isolateFully(attr *syscall.SysProcAttr) {
	attr.Cloneflags |= unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWPID
	if p.ownNetwork() {
		attr.Cloneflags |= unix.CLONE_NEWNET
	}
	if p.HasUsers() {
		mapUsers(attr)
	} else {
		mapOwnIDs(attr)
	}
	// These apply only in the new namespaces. They also keep commands from changing the helper's priority.
	attr.AmbientCaps = []uintptr{unix.CAP_SYS_ADMIN, unix.CAP_SYS_CHROOT, unix.CAP_NET_ADMIN}
}

// mapOwnIDs lets a process keep its user and group in a new user namespace.
func mapOwnIDs(attr *syscall.SysProcAttr) {
	attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: os.Geteuid(), HostID: os.Geteuid(), Size: 1}}
	attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getegid(), HostID: os.Getegid(), Size: 1}}
}

// setUpNamespaces completes the namespaces that Isolate has asked for.
func setUpNamespaces(p *Policy) error {
	if p.Unconfined {
		return keepMountsPrivate()
	}
	if os.Getpid() != 1 {
		return errors.New("this process was started without them")
	}
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mounting /proc: %w", err)
	}
	// Programs seed random numbers and name files with their process ID, so tasks should not all get the same.
	// The kernel may lack this setting.
	if limit, err := strconv.Atoi(sysctl("kernel/pid_max")); err == nil {
		_ = os.WriteFile("/proc/sys/kernel/ns_last_pid", []byte(strconv.Itoa(rand.IntN(limit))), 0)
	}
	if !p.ownNetwork() {
		return nil
	}
	// Otherwise the connections of one command would keep the next from listening on the same port.
	_ = os.WriteFile("/proc/sys/net/ipv4/tcp_max_tw_buckets", []byte("0"), 0)
	// The low ports of this network are the command's too.
	_ = os.WriteFile("/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0)
	if err := startLoopback(); err != nil {
		return fmt.Errorf("starting the loopback interface: %w", err)
	}
	return nil
}

// keepMountsPrivate lets the machine's later mounts appear in this namespace, but none of these there.
func keepMountsPrivate() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return errNoNamespaces(err)
	}
	return nil
}

func startLoopback() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP | unix.IFF_LOOPBACK | unix.IFF_RUNNING)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, request)
}

// sysctl returns a setting of the kernel, or "" if there is no such setting.
func sysctl(name string) string {
	text, _ := os.ReadFile("/proc/sys/" + name)
	return strings.TrimSpace(string(text))
}
