//go:build linux && (amd64 || arm64)

package netns

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox"
)

// stageName is the name under which this program runs as a stage. Its only argument is a request.
const stageName = "meshnode-network"

const (
	firstExtraFD   = 3 // the descriptor of the first of a command's ExtraFiles
	maxDescriptors = 3 // see newDevice
	descriptorSize = 4
	maxFailure     = 1 << 10
	// ready is the stage's answer if it has descriptors to pass. Any other answer is the text of an error.
	ready = "ready"
)

type request struct {
	Config
	Parent int       // the descriptor for the answer
	Lent   []uintptr // the capabilities that only the stage needs
	Path   string    // the program to become; "" for a probe
	Args   []string
}

// Stage is the parent's side of a stage.
type Stage struct {
	config *Config
	socket int
}

// Prepare changes cmd to start in the network c. The command must run this program, and have a SysProcAttr. The
// caller starts it, closes its ExtraFiles, and calls Await. For a nil Config, the Stage is nil and does nothing.
func Prepare(cmd *exec.Cmd, c *Config) (*Stage, error) {
	if c == nil {
		return nil, nil
	}
	return prepare(cmd, request{Config: *c, Path: cmd.Path, Args: cmd.Args})
}

func prepare(cmd *exec.Cmd, r request) (*Stage, error) {
	kept := cmd.SysProcAttr.AmbientCaps
	attr := sandbox.StageAttributes(cmd.SysProcAttr)
	attr.Cloneflags |= unix.CLONE_NEWNET | unix.CLONE_NEWUTS
	if attr.Cloneflags&unix.CLONE_NEWUSER != 0 {
		attr.AmbientCaps = slices.Concat(attr.AmbientCaps, []uintptr{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW})
	}
	r.Lent = slices.DeleteFunc(slices.Clone(attr.AmbientCaps), func(c uintptr) bool { return slices.Contains(kept, c) })
	r.Parent = firstExtraFD + len(cmd.ExtraFiles)
	encoded, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}
	cmd.SysProcAttr = attr
	cmd.Args = []string{stageName, string(encoded)}
	cmd.ExtraFiles = append(cmd.ExtraFiles, os.NewFile(uintptr(pair[1]), "parent"))
	return &Stage{config: &r.Config, socket: pair[0]}, nil
}

// Await waits until the network is set up, and calls Config.Attach.
func (s *Stage) Await() error {
	if s == nil {
		return nil
	}
	answer, files, err := s.receive()
	if err == nil && answer != ready {
		err = errors.New(cmp.Or(answer, "the process exited before it had a network"))
	}
	var device *Device
	if err == nil {
		device, err = newDevice(s.config, files)
	}
	if err != nil {
		closeAll(files)
		return err
	}
	s.config.Attach(device)
	return nil
}

func (s *Stage) receive() (answer string, files []*os.File, err error) {
	text := make([]byte, maxFailure)
	control := make([]byte, unix.CmsgSpace(maxDescriptors*descriptorSize))
	var n, filled int
	for err = unix.EINTR; err == unix.EINTR; {
		n, filled, _, _, err = unix.Recvmsg(s.socket, text, control, unix.MSG_CMSG_CLOEXEC)
	}
	if err != nil {
		return "", nil, os.NewSyscallError("recvmsg", err)
	}
	messages, _ := unix.ParseSocketControlMessage(control[:filled]) // newDevice notices missing descriptors
	for _, m := range messages {
		fds, _ := unix.ParseUnixRights(&m)
		for _, fd := range fds {
			files = append(files, os.NewFile(uintptr(fd), "network"))
		}
	}
	return string(text[:n]), files, nil
}

// Close releases the stage, but not its device. It must be called once.
func (s *Stage) Close() {
	if s != nil {
		_ = unix.Close(s.socket)
	}
}

func closeAll(files []*os.File) {
	for _, f := range files {
		f.Close()
	}
}

// The stage runs before main, and so on the main thread, whose namespaces and capabilities survive exec.
func init() {
	if len(os.Args) != 2 || os.Args[0] != stageName {
		return
	}
	var r request
	err := json.Unmarshal([]byte(os.Args[1]), &r)
	if err == nil {
		err = r.serve()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		syscall.Exit(1)
	}
	syscall.Exit(0) // unlike os.Exit, this does not pause under the race detector
}

// serve answers the parent, and then replaces this process unless it is a probe.
func (r *request) serve() error {
	syscall.CloseOnExec(r.Parent)
	fds, err := r.setUp()
	if err != nil {
		return errors.Join(err, unix.Sendmsg(r.Parent, []byte(err.Error()), nil, nil, 0))
	}
	if err := unix.Sendmsg(r.Parent, []byte(ready), unix.UnixRights(fds...), nil, 0); err != nil {
		return os.NewSyscallError("sendmsg", err)
	}
	if r.Path == "" {
		return nil
	}
	return os.NewSyscallError("exec", syscall.Exec(r.Path, r.Args, os.Environ()))
}

// setUp returns the descriptors for newDevice. All of them close on exec.
func (r *request) setUp() (fds []int, err error) {
	if fds, err = r.connect(); err != nil {
		return nil, err
	}
	if err := r.setNames(); err != nil {
		return nil, err
	}
	for _, capability := range r.Lent {
		if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_LOWER, capability, 0, 0); err != nil {
			return nil, fmt.Errorf("dropping capabilities: %w", err)
		}
	}
	return fds, nil
}
