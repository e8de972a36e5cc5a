//go:build linux && (amd64 || arm64)

package sandbox

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// Sets of Landlock's access rights.
const (
	// accessAll has every right up to abiIoctl.
	accessAll  = unix.LANDLOCK_ACCESS_FS_IOCTL_DEV<<1 - 1
	accessRead = unix.LANDLOCK_ACCESS_FS_EXECUTE | unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_READ_DIR
	// accessWrite is everything but the creation of devices.
	accessWrite = accessAll &^ (unix.LANDLOCK_ACCESS_FS_MAKE_CHAR | unix.LANDLOCK_ACCESS_FS_MAKE_BLOCK)
	// accessOverwrite changes existing files only.
	accessOverwrite = unix.LANDLOCK_ACCESS_FS_WRITE_FILE | unix.LANDLOCK_ACCESS_FS_TRUNCATE
	// accessFile has the rights that apply to a file that is not a directory.
	accessFile = unix.LANDLOCK_ACCESS_FS_EXECUTE | unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_IOCTL_DEV | accessOverwrite
)

// ruleset is a Landlock ruleset; see landlock(7). It denies whatever no rule allows.
type ruleset struct {
	fd      int
	handled uint64 // the rights that the kernel knows
}

func newRuleset(p *Policy, readable, listable, writable, terminals []string) (*ruleset, error) {
	abi, attr := p.Layers.Landlock, unix.LandlockRulesetAttr{Handled_access_fs: accessAll}
	if abi < abiTruncate {
		attr.Handled_access_fs &^= unix.LANDLOCK_ACCESS_FS_TRUNCATE
	}
	if abi < abiIoctl {
		attr.Handled_access_fs &^= unix.LANDLOCK_ACCESS_FS_IOCTL_DEV
	}
	if abi >= abiTCP && p.noNetwork() {
		attr.Handled_access_net = unix.LANDLOCK_ACCESS_NET_BIND_TCP | unix.LANDLOCK_ACCESS_NET_CONNECT_TCP
	}
	if abi >= abiScopes {
		attr.Scoped = unix.LANDLOCK_SCOPE_SIGNAL | unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET
	}
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&attr)), unsafe.Sizeof(attr), 0)
	if errno != 0 {
		return nil, fmt.Errorf("creating a Landlock ruleset: %w", errno)
	}
	r := &ruleset{int(fd), attr.Handled_access_fs}
	type grant struct {
		paths  []string
		access uint64
	}
	grants := []grant{
		{readable, accessRead}, {listable, unix.LANDLOCK_ACCESS_FS_READ_DIR}, {writable, accessWrite},
		{writableDevices, accessFile}, {p.GPUs, accessFile}, {terminals, accessFile},
	}
	if p.writesProc() {
		grants = append(grants, grant{[]string{"/proc"}, accessOverwrite})
	}
	for _, g := range grants {
		for _, path := range g.paths {
			if err := r.allow(path, g.access); err != nil {
				r.close()
				return nil, fmt.Errorf("adding %s to the sandbox: %w", path, err)
			}
		}
	}
	if err := r.allowOwnProgram(p); err != nil {
		r.close()
		return nil, fmt.Errorf("preparing the sandbox for visitors: %w", err)
	}
	return r, nil
}

// allowOwnProgram lets the command run this program if its policy says so, even if the file has been replaced.
func (r *ruleset) allowOwnProgram(p *Policy) error {
	if !p.OwnProgram {
		return nil
	}
	fd, err := unix.Open("/proc/self/exe", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	rule := unix.LandlockPathBeneathAttr{Allowed_access: accessRead & accessFile, Parent_fd: int32(fd)}
	return r.add(unix.LANDLOCK_RULE_PATH_BENEATH, unsafe.Pointer(&rule))
}

// allow grants access to a file, or to everything below a directory. It does not follow symbolic
// links, because an earlier command may have created one to widen a later command's access.
func (r *ruleset) allow(path string, access uint64) error {
	fd, kind, err := rootfs.OpenGranted(path)
	if fd < 0 {
		return err
	}
	defer unix.Close(fd)
	if kind == unix.S_IFLNK {
		return nil
	} else if kind != unix.S_IFDIR {
		access &= accessFile
	}
	rule := unix.LandlockPathBeneathAttr{Allowed_access: access & r.handled, Parent_fd: int32(fd)}
	return r.add(unix.LANDLOCK_RULE_PATH_BENEATH, unsafe.Pointer(&rule))
}

func (r *ruleset) add(kind uintptr, rule unsafe.Pointer) error {
	_, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, uintptr(r.fd), kind, uintptr(rule), 0, 0, 0)
	return errorOf(errno)
}

// enforce restricts the calling thread. A nil ruleset changes nothing.
func (r *ruleset) enforce() error {
	if r == nil {
		return nil
	}
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, uintptr(r.fd), 0, 0); errno != 0 {
		return fmt.Errorf("enforcing a Landlock ruleset: %w", errno)
	}
	return nil
}

func (r *ruleset) close() {
	if r != nil {
		_ = unix.Close(r.fd)
	}
}

// errorOf returns nil for the error number 0.
func errorOf(errno unix.Errno) error {
	if errno == 0 {
		return nil
	}
	return errno
}
