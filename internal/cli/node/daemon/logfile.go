package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// LogName is the default log file in a node's directory.
	LogName = "meshnode.log"
	// maxLogBytes is the size at which a log is rotated, and maxOldLogs the number that are kept.
	maxLogBytes = 10 << 20
	maxOldLogs  = 3
	// rotateInterval is how often the size is checked.
	rotateInterval = 2 * time.Second
)

// logFile redirects file descriptors to a file, and rotates it. Unlike a rotating io.Writer, it also
// captures what libraries and the runtime print, such as a panic. It is not safe for concurrent use.
type logFile struct {
	path  string
	fds   []int
	limit int64
	file  *os.File
}

// openLog opens the log for standard output and standard error, but does not redirect them yet.
func openLog(path string) (*logFile, error) {
	l := &logFile{path: path, fds: []int{unix.Stdout, unix.Stderr}, limit: maxLogBytes}
	return l, l.open()
}

func (l *logFile) open() error {
	f, err := os.OpenFile(l.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("opening the log: %w", err)
	}
	if l.file != nil {
		_ = l.file.Close() // nothing is buffered
	}
	l.file = f
	return nil
}

// redirect points the descriptors at the log.
func (l *logFile) redirect() error {
	for _, fd := range l.fds {
		if err := unix.Dup2(int(l.file.Fd()), fd); err != nil {
			return fmt.Errorf("redirecting output to %s: %w", l.path, err)
		}
	}
	return nil
}

// run rotates the log until ctx is done.
func (l *logFile) run(ctx context.Context) {
	for warned := false; lifetime.Sleep(ctx, rotateInterval); {
		err := l.rotate()
		if err != nil && !warned {
			fmt.Fprintf(os.Stderr, "meshnode: cannot rotate the log: %v\n", err)
		}
		warned = err != nil
	}
}

// rotate starts a new file if the current one is full, or was moved or deleted.
func (l *logFile) rotate() error {
	current, err := l.file.Stat()
	if err != nil || !current.Mode().IsRegular() {
		return err
	}
	if named, err := os.Stat(l.path); err == nil && os.SameFile(current, named) {
		if current.Size() < l.limit {
			return nil
		}
		for age := maxOldLogs; age > 0; age-- {
			if err := os.Rename(l.name(age-1), l.name(age)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	if err := l.open(); err != nil {
		return err
	}
	return l.redirect()
}

// name returns the path of the log that was rotated age times.
func (l *logFile) name(age int) string {
	if age == 0 {
		return l.path
	}
	return l.path + "." + strconv.Itoa(age)
}
