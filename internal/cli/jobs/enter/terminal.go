package enter

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"
)

const (
	// The size of a remote terminal if the local one has none.
	defaultRows, defaultColumns = 24, 80
	// maxTypeahead is the number of reads of the keyboard that can wait for a stuck connection.
	maxTypeahead = 4096
	// keysPerRead is the size of one of those reads.
	keysPerRead = 1024
	// escapeKey starts a command to the client at the start of a line, as in OpenSSH.
	escapeKey = '~'
)

// TerminalType returns the value of TERM for a remote terminal.
func TerminalType() string { return cmp.Or(os.Getenv("TERM"), "dumb") }

func windowSize(terminal *os.File) (rows, columns int) {
	columns, rows, err := term.GetSize(int(terminal.Fd()))
	if err != nil || rows == 0 || columns == 0 {
		return defaultRows, defaultColumns
	}
	return rows, columns
}

func makeRaw(terminal *os.File) (restore func(), err error) {
	fd := int(terminal.Fd())
	before, err := term.MakeRaw(fd)
	if err != nil {
		return nil, fmt.Errorf("putting the terminal into raw mode: %w", err)
	}
	return func() { _ = term.Restore(fd, before) }, nil // it fails only for a terminal that is gone
}

// sendKeys copies the keyboard to a session until the user leaves or the terminal closes. It keeps reading
// while a write blocks, so that the user can leave a stuck session.
func sendKeys(session io.Writer, keyboard io.Reader) error {
	typed := make(chan []byte, maxTypeahead)
	defer close(typed)
	go func() {
		for keys := range typed {
			_, _ = session.Write(keys) // the session's output reports its end
		}
	}()
	var filter escapeFilter
	buffer := make([]byte, keysPerRead)
	for {
		n, err := keyboard.Read(buffer)
		keys, leaves := filter.apply(buffer[:n])
		typed <- keys
		if leaves || err != nil {
			return ErrLeft
		}
	}
}

// escapeFilter interprets a tilde at the start of a line: "~." leaves the session, and "~~" is one tilde.
type escapeFilter struct {
	inLine  bool // a key has followed the last Enter
	escaped bool // a tilde is held back
}

// apply returns the keys to send, and whether the user leaves after them.
func (f *escapeFilter) apply(typed []byte) (keys []byte, leaves bool) {
	for _, key := range typed {
		switch {
		case f.escaped && key == '.':
			return keys, true
		case f.escaped && key != escapeKey:
			keys = append(keys, escapeKey)
		case !f.escaped && !f.inLine && key == escapeKey:
			f.escaped = true
			continue
		}
		keys = append(keys, key)
		f.escaped = false
		f.inLine = key != '\r' && key != '\n'
	}
	return keys, false
}
