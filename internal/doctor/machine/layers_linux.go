package machine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Layers tries each layer that a sandbox can use. Namespaces are made for real
// and the others are asked of the kernel, all from this process: containers and
// distributions forbid some of what their kernels can.
func Layers() []Layer {
	layers := []Layer{
		layer("user namespaces", "", namespace(syscall.CLONE_NEWUSER, 0)),
		layer("mount namespaces", "", namespace(syscall.CLONE_NEWUSER, syscall.CLONE_NEWNS)),
		layer("process namespaces", "", namespace(syscall.CLONE_NEWUSER|syscall.CLONE_NEWPID, 0)),
		layer("network namespaces", "", namespace(syscall.CLONE_NEWUSER|syscall.CLONE_NEWNET, 0)),
	}
	version, err := landlock()
	layers = append(layers, layer("Landlock", "version "+strconv.Itoa(version), err),
		layer("seccomp", "", seccomp()), layer("no new privileges", "", noNewPrivileges()))
	dir, err := subgroup()
	layers = append(layers, layer("control groups", "version 2, groups can be made in "+dir, err))
	return append(layers, layer("resource limits", "", resourceLimits()))
}

func layer(name, detail string, err error) Layer {
	if err != nil {
		return Layer{Name: name, Text: err.Error()}
	}
	return Layer{Name: name, Works: true, Text: detail}
}

// namespace starts a process in new namespaces, of a program that does not
// exist: when that is all it fails with, the namespaces were made. Those of
// unshare are made by the new process itself, which for mounts also makes a
// mount private: some distributions let a user namespace be made and forbid all
// that it is for.
func namespace(clone, unshare uintptr) error {
	attr := &syscall.SysProcAttr{
		Cloneflags: clone, Unshareflags: unshare,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	const nothing = "/nonexistent/meshnode-probe"
	p, err := os.StartProcess(nothing, []string{nothing}, &os.ProcAttr{Sys: attr})
	if err == nil { // somebody made such a program
		_ = p.Kill()
		_, err = p.Wait()
		return err
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var path *fs.PathError
	if errors.As(err, &path) {
		err = path.Err
	}
	return fmt.Errorf("the kernel or this container forbids them: %w", err)
}

// landlock asks for the version of Landlock, see landlock_create_ruleset(2),
// and makes a ruleset that is not put to use.
func landlock() (version int, err error) {
	v, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return 0, fmt.Errorf("the kernel has it not, or not switched on: %w", errno)
	}
	rules := uint64(unix.LANDLOCK_ACCESS_FS_WRITE_FILE) // the first field of the rules, and all that version 1 has
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&rules)), unsafe.Sizeof(rules), 0)
	if errno != 0 {
		return 0, fmt.Errorf("making a ruleset: %w", errno)
	}
	return int(v), unix.Close(int(fd))
}

// seccomp asks whether filters may answer with an error, see seccomp(2).
func seccomp() error {
	const getActionAvailable, answerError = 2, uint32(0x00050000)
	action := answerError
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, getActionAvailable, 0, uintptr(unsafe.Pointer(&action))); errno != 0 {
		return fmt.Errorf("the kernel has no filters: %w", errno)
	}
	return nil
}

func noNewPrivileges() error {
	if _, err := unix.PrctlRetInt(unix.PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("the kernel does not know it: %w", err)
	}
	return nil
}

// subgroup makes a control group below this process's and removes it.
func subgroup() (dir string, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(groupRoot, &st); err != nil || st.Type != unix.CGROUP2_SUPER_MAGIC {
		return "", fmt.Errorf("version 2 is not mounted at %s", groupRoot)
	}
	if dir = ownGroupDir(); dir == "" {
		return "", errors.New("this process is in no group of version 2")
	}
	made := filepath.Join(dir, "meshnode-probe-"+strconv.Itoa(os.Getpid()))
	if err := os.Mkdir(made, 0o700); err != nil {
		return "", fmt.Errorf("this user may make none: %w", err)
	}
	return dir, os.Remove(made)
}

func resourceLimits() error {
	var limit unix.Rlimit
	if err := unix.Prlimit(0, unix.RLIMIT_AS, nil, &limit); err != nil {
		return fmt.Errorf("asking for a limit: %w", err)
	}
	return nil
}
