//go:build amd64 || arm64

package fusemount

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const devicePath = "/dev/fuse"

// New returns a mount that only this user can access, and whose modes the kernel checks.
func New(writable bool) (Mount, error) {
	m, err := create(writable)
	if errors.Is(err, errNoCapability) {
		return createInHelper(writable)
	}
	return m, err
}

var errNoCapability = errors.New("this process may not create file systems")

// create needs CAP_SYS_ADMIN, and must open the device in the user namespace in which it has that.
func create(writable bool) (Mount, error) {
	fd, err := unix.Open(devicePath, unix.O_RDWR|unix.O_CLOEXEC, 0) // os.Open would make it nonblocking
	if err != nil {
		return Mount{}, deviceError(err)
	}
	device := os.NewFile(uintptr(fd), devicePath)
	tree, err := mountDevice(fd, writable)
	if err != nil {
		return Mount{}, errors.Join(err, device.Close())
	}
	return Mount{Device: device, Tree: os.NewFile(uintptr(tree), "mount")}, nil
}

// deviceError adds the remedy to an error from opening the device.
func deviceError(err error) error {
	remedy := "run modprobe fuse, or start the container with --device /dev/fuse"
	if errors.Is(err, fs.ErrPermission) {
		remedy = "run chmod 666 /dev/fuse, as most systems do, and allow the device in the container or service"
	}
	return fmt.Errorf("cannot open %s (%w); %s", devicePath, err, remedy)
}

func mountDevice(device int, writable bool) (tree int, err error) {
	config, err := unix.Fsopen("fuse", unix.FSOPEN_CLOEXEC)
	if err == unix.EPERM {
		return -1, errNoCapability
	}
	if err != nil {
		return -1, os.NewSyscallError("fsopen", err)
	}
	defer unix.Close(config)
	for key, value := range map[string]string{
		"source": "meshnode", "subtype": "meshnode", "fd": strconv.Itoa(device), "rootmode": strconv.FormatInt(unix.S_IFDIR, 8),
		"user_id": strconv.Itoa(os.Geteuid()), "group_id": strconv.Itoa(os.Getegid()),
	} {
		err = cmp.Or(err, unix.FsconfigSetString(config, key, value))
	}
	err = cmp.Or(err, unix.FsconfigSetFlag(config, "default_permissions"))
	attributes := unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV
	if !writable {
		attributes |= unix.MOUNT_ATTR_RDONLY
		err = cmp.Or(err, unix.FsconfigSetFlag(config, "ro"))
	}
	if err = cmp.Or(err, unix.FsconfigCreate(config)); err != nil {
		return -1, os.NewSyscallError("fsconfig", err)
	}
	if tree, err = unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, attributes); err != nil {
		return -1, os.NewSyscallError("fsmount", err)
	}
	// Building a command's root directory takes this call too, so Probe should notice a kernel without it.
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Propagation: unix.MS_PRIVATE}); err != nil {
		_ = unix.Close(tree)
		return -1, fmt.Errorf("mount_setattr needs Linux 5.12: %w", err)
	}
	return tree, nil
}

const (
	// helperName is the name under which createInHelper starts this program.
	helperName = "meshnode-fuse-mount"
	// helperSocket is the helper's descriptor for its answer.
	helperSocket = 3
)

// The helper runs before main, so that it works in every program that links this package.
func init() {
	if len(os.Args) != 2 || os.Args[0] != helperName {
		return
	}
	m, err := create(os.Args[1] == strconv.FormatBool(true))
	if err == nil {
		err = unix.Sendmsg(helperSocket, []byte{0}, unix.UnixRights(int(m.Device.Fd()), int(m.Tree.Fd())), nil, 0)
		m.Close()
	}
	if err != nil {
		fmt.Print(err)
		os.Exit(1)
	}
	syscall.Exit(0) // unlike os.Exit, this does not pause under the race detector
}

// createInHelper calls create in a process with a user namespace of its own, which a process with threads
// cannot enter.
func createInHelper(writable bool) (Mount, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return Mount{}, os.NewSyscallError("socketpair", err)
	}
	defer unix.Close(pair[0])
	theirs := os.NewFile(uintptr(pair[1]), "socket")
	defer theirs.Close()
	cmd := &exec.Cmd{Path: "/proc/self/exe", Args: []string{helperName, strconv.FormatBool(writable)}, Env: []string{}, ExtraFiles: []*os.File{theirs}}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: os.Geteuid(), HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: os.Getegid(), HostID: os.Getegid(), Size: 1}},
		AmbientCaps: []uintptr{unix.CAP_SYS_ADMIN},
	}
	if out, err := cmd.Output(); err != nil {
		return Mount{}, fmt.Errorf("mounting FUSE in a user namespace: %s", cmp.Or(strings.TrimSpace(string(out)), err.Error()))
	}
	return receive(pair[0])
}

// receive returns the mount that the helper has sent.
func receive(socket int) (Mount, error) {
	const descriptors, descriptorSize = 2, 4
	control := make([]byte, unix.CmsgSpace(descriptors*descriptorSize))
	_, filled, _, _, err := unix.Recvmsg(socket, make([]byte, 1), control, unix.MSG_CMSG_CLOEXEC|unix.MSG_DONTWAIT)
	if err != nil {
		return Mount{}, os.NewSyscallError("recvmsg", err)
	}
	var fds []int
	if messages, err := unix.ParseSocketControlMessage(control[:filled]); err == nil && len(messages) == 1 {
		fds, _ = unix.ParseUnixRights(&messages[0])
	}
	if len(fds) != descriptors { // the kernel drops those for which the table has no room
		for _, fd := range fds {
			_ = unix.Close(fd)
		}
		return Mount{}, unix.EMFILE
	}
	return Mount{Device: os.NewFile(uintptr(fds[0]), devicePath), Tree: os.NewFile(uintptr(fds[1]), "mount")}, nil
}
