//go:build linux && (amd64 || arm64)

package sandbox

import (
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The versions of Landlock that added a feature.
const (
	abiTruncate = 3 // the oldest that is supported, because before it any file could be truncated
	abiIoctl    = 5
	abiScopes   = 6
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

// harmlessDevices may be written by every command.
var harmlessDevices = []string{"/dev/null", "/dev/zero", "/dev/full"}

// ruleset is a Landlock ruleset; see landlock(7). It denies whatever no rule allows.
type ruleset struct {
	fd      int
	handled uint64 // the rights that the kernel knows
}

func newRuleset(p *Policy, writable []string) (ruleset, error) {
	attr := unix.LandlockRulesetAttr{Handled_access_fs: accessAll}
	if p.ABI < abiIoctl {
		attr.Handled_access_fs &^= unix.LANDLOCK_ACCESS_FS_IOCTL_DEV
	}
	if p.ABI >= abiScopes {
		attr.Scoped = unix.LANDLOCK_SCOPE_SIGNAL | unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET
	}
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&attr)), unsafe.Sizeof(attr), 0)
	if errno != 0 {
		return ruleset{}, fmt.Errorf("creating a Landlock ruleset: %w", errno)
	}
	r := ruleset{int(fd), attr.Handled_access_fs}
	type grant struct {
		paths  []string
		access uint64
	}
	grants := []grant{{p.Read, accessRead}, {writable, accessWrite}, {harmlessDevices, accessFile}, {p.GPUs, accessFile}}
	// CUDA names its threads through /proc. For user 0, that right would include /proc/sys.
	if len(p.GPUs) > 0 && os.Geteuid() != 0 {
		grants = append(grants, grant{[]string{"/proc"}, accessOverwrite})
	}
	for _, g := range grants {
		for _, path := range g.paths {
			if err := r.allow(path, g.access); err != nil {
				r.close()
				return ruleset{}, fmt.Errorf("adding %s to the sandbox: %w", path, err)
			}
		}
	}
	return r, nil
}

// allow grants access to a file, or to everything below a directory. It does not follow symbolic
// links, because an earlier command may have created one to widen a later command's access.
func (r ruleset) allow(path string, access uint64) error {
	fd, err := unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS})
	switch err {
	case nil:
	case unix.ENOENT, unix.ENOTDIR, unix.ELOOP, unix.EACCES:
		return nil
	default:
		return err
	}
	defer unix.Close(fd)
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		access &= accessFile
	}
	rule := unix.LandlockPathBeneathAttr{Allowed_access: access & r.handled, Parent_fd: int32(fd)}
	_, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, uintptr(r.fd), unix.LANDLOCK_RULE_PATH_BENEATH, uintptr(unsafe.Pointer(&rule)), 0, 0, 0)
	return errorOf(errno)
}

// enforce restricts the calling thread.
func (r ruleset) enforce() error {
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, uintptr(r.fd), 0, 0); errno != 0 {
		return fmt.Errorf("enforcing a Landlock ruleset: %w", errno)
	}
	return nil
}

func (r ruleset) close() { _ = unix.Close(r.fd) }

// errorOf returns nil for the error number 0.
func errorOf(errno unix.Errno) error {
	if errno == 0 {
		return nil
	}
	return errno
}
