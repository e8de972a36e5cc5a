package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/protocol"
)

// stateVariable holds the descriptor of the file with the handover.State.
const stateVariable = "MESHNODE_HANDOVER"

// successor is the next program of this process.
type successor struct {
	program string
	name    string // its first argument; the default is program
	args    []string
	state   *handover.State
	file    *os.File // for the state
}

// execute replaces the program of this process, and returns only if it cannot. The node should be closed.
func (s *successor) execute() error {
	defer s.file.Close()
	if _, err := s.file.WriteAt(protocol.Encode(s.state), 0); err != nil {
		return fmt.Errorf("writing the handover: %w", err)
	}
	stateFD := int(s.file.Fd())
	for _, fd := range append(s.state.Descriptors(), stateFD) {
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFD, 0); err != nil {
			return fmt.Errorf("keeping a descriptor open: %w", err)
		}
	}

	name := cmp.Or(s.name, s.program)
	env := append(os.Environ(), stateVariable+"="+strconv.Itoa(stateFD))
	err := syscall.Exec(s.program, append([]string{name}, s.args...), env)
	return fmt.Errorf("executing %s: %w", name, err)
}

// executeOrReturn is like execute, but falls back on behalf of a successor that cannot be executed.
func (s *successor) executeOrReturn(dir string) error {
	unclaimed := &Inheritance{state: s.state, dir: dir, args: s.args}
	return unclaimed.FallBack(s.execute())
}

// ownProgram is the executable of this process. It stays open, so that a restart can return to it after an upgrade has
// replaced the file.
type ownProgram struct {
	fd   int // not an os.File, which the garbage collector could close during a restart
	path string
	err  error // why it is not open
}

func openOwnProgram() *ownProgram {
	fd, openErr := openExecutable()
	path, pathErr := os.Executable()
	return &ownProgram{fd: fd, path: path, err: errors.Join(openErr, pathErr)}
}

// withSettings describes this program and its flags to its successor.
func (p *ownProgram) withSettings(settings []string) (*handover.Previous, error) {
	if p.err != nil {
		return nil, fmt.Errorf("the node could not return to its program if the restart failed: %w", p.err)
	}
	previous := &handover.Previous{Program: p.fd, Path: []byte(p.path)}
	for _, flag := range settings {
		previous.Settings = append(previous.Settings, []byte(flag))
	}
	return previous, nil
}

// programCopy is the file in a node's directory that holds its previous program, on systems without /proc.
const programCopy = "previous-program"

// pathOfPrevious returns a path that executes the previous program.
func pathOfPrevious(previous *handover.Previous, dir string) (string, error) {
	var open, named unix.Stat_t
	if err := unix.Fstat(previous.Program, &open); err != nil {
		return "", err
	}
	path := string(previous.Path)
	if unix.Stat(path, &named) == nil && named.Dev == open.Dev && named.Ino == open.Ino {
		return path, nil
	}

	path = "/proc/self/fd/" + strconv.Itoa(previous.Program)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	path = filepath.Join(dir, programCopy)
	return path, copyProgram(previous.Program, open.Size, path)
}

// copyProgram copies an open executable to a new file at path.
func copyProgram(fd int, size int64, path string) error {
	fd, err := unix.Dup(fd)
	if err != nil {
		return err
	}
	from := os.NewFile(uintptr(fd), "program")
	defer from.Close()

	_ = os.Remove(path) // OpenFile fails if an earlier copy remains
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, io.NewSectionReader(from, 0, size))
	return errors.Join(err, to.Close())
}
