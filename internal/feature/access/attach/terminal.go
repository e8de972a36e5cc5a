package attach

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

// maxUnread exceeds the output that the kernel holds for a terminal.
const maxUnread = 256 << 10

// defaultSize applies until a visitor names a size.
var defaultSize = Size{Rows: 24, Cols: 80}

// terminal is the child's side of a pseudoterminal. The methods finish, resize and close do nothing on nil.
type terminal struct{ master *os.File }

// startOnTerminal makes a new terminal the standard input, standard output and controlling terminal of cmd, which
// must lead a session. It then calls start.
func startOnTerminal(cmd *exec.Cmd, host Host, size Size, start func() error) (*terminal, error) {
	var master, slave *os.File
	err := host.AmongTerminals(func() (err error) {
		master, slave, err = pty.Open()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("creating a terminal: %w", err)
	}
	defer slave.Close()
	t := &terminal{}
	if t.master, err = interruptible(master); err != nil {
		return nil, fmt.Errorf("creating a terminal: %w", err)
	}
	t.resize(defaultSize)
	t.resize(size)
	cmd.Stdin, cmd.Stdout = slave, slave
	cmd.SysProcAttr.Setctty = true
	if err := start(); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// interruptible replaces a file with one whose reads and writes end when it is closed.
func interruptible(f *os.File) (*os.File, error) {
	defer f.Close()
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), f.Name()), nil
}

// copyFrom types what r has, until either is closed.
func (t *terminal) copyFrom(r io.Reader) { _, _ = io.Copy(t.master, r) }

// copyTo copies the output until no process has the terminal open, or until all that preceded finish is copied.
func (t *terminal) copyTo(w io.Writer) {
	if _, err := io.Copy(w, t.master); !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	buf := make([]byte, 4<<10)
	for left := maxUnread; left > 0; {
		n := 0
		t.control(func(fd int) { n, _ = unix.Read(fd, buf) }) // does not block
		if n <= 0 {
			return
		}
		if _, err := w.Write(buf[:n]); err != nil {
			return
		}
		left -= n
	}
}

// finish keeps copyTo from waiting for processes that have outlived the first.
func (t *terminal) finish() {
	if t != nil {
		_ = t.master.SetReadDeadline(time.Now()) // it may be closed
	}
}

// resize ignores an empty size, which a visitor without a terminal sends.
func (t *terminal) resize(size Size) {
	if t == nil || size.Rows == 0 || size.Cols == 0 {
		return
	}
	t.control(func(fd int) {
		_ = unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: size.Rows, Col: size.Cols})
	})
}

// control calls f unless the terminal is closed.
func (t *terminal) control(f func(fd int)) {
	if raw, err := t.master.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { f(int(fd)) })
	}
}

func (t *terminal) close() {
	if t != nil {
		t.master.Close()
	}
}
