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

// Layers probes each isolation feature from this process, because containers and distributions
// disable some features that their kernels support. It creates real namespaces, and queries the
// kernel for the rest.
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

// namespace tries to start a nonexistent program in new namespaces. If the only error is that the
// program does not exist, the namespaces were created. The new process creates the unshare
// namespaces itself, and for a mount namespace also makes a mount private. That matters because
// some distributions allow creating a user namespace but forbid using it.
func namespace(clone, unshare uintptr) error {
	attr := &syscall.SysProcAttr{
		Cloneflags: clone, Unshareflags: unshare,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	const nothing = "/nonexistent/meshnode-probe"
	p, err := os.StartProcess(nothing, []string{nothing}, &os.ProcAttr{Sys: attr})
	if err == nil { // the program unexpectedly exists
		_ = p.Kill()
		_, err = p.Wait()
		return err
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}
	return fmt.Errorf("the kernel or this container forbids them: %w", err)
}

// landlock returns the Landlock ABI version and creates a ruleset without enforcing it. See
// landlock_create_ruleset(2).
func landlock() (version int, err error) {
	v, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return 0, fmt.Errorf("unsupported or disabled in the kernel: %w", errno)
	}
	rules := uint64(unix.LANDLOCK_ACCESS_FS_WRITE_FILE) // the first field of the ruleset attributes, and the only one in version 1
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&rules)), unsafe.Sizeof(rules), 0)
	if errno != 0 {
		return 0, fmt.Errorf("creating a ruleset: %w", errno)
	}
	return int(v), unix.Close(int(fd))
}

// seccomp checks that filters can return an errno. See seccomp(2).
func seccomp() error {
	const getActionAvailable, answerError = 2, uint32(0x00050000)
	action := answerError
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, getActionAvailable, 0, uintptr(unsafe.Pointer(&action))); errno != 0 {
		return fmt.Errorf("the kernel does not support filters: %w", errno)
	}
	return nil
}

func noNewPrivileges() error {
	if _, err := unix.PrctlRetInt(unix.PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("unsupported by the kernel: %w", err)
	}
	return nil
}

// subgroup creates and removes a child of this process's cgroup.
func subgroup() (dir string, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(groupRoot, &st); err != nil || st.Type != unix.CGROUP2_SUPER_MAGIC {
		return "", fmt.Errorf("version 2 is not mounted at %s", groupRoot)
	}
	if dir = ownGroupDir(); dir == "" {
		return "", errors.New("this process is not in a version 2 cgroup")
	}
	made := filepath.Join(dir, "meshnode-probe-"+strconv.Itoa(os.Getpid()))
	if err := os.Mkdir(made, 0o700); err != nil {
		return "", fmt.Errorf("this user cannot create cgroups: %w", err)
	}
	return dir, os.Remove(made)
}

func resourceLimits() error {
	var limit unix.Rlimit
	if err := unix.Prlimit(0, unix.RLIMIT_AS, nil, &limit); err != nil {
		return fmt.Errorf("reading a resource limit: %w", err)
	}
	return nil
}
