package input

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// Secret reads the value of a secret: unchanged from file if that is set, from a prompt if stdin is a
// terminal, and otherwise from stdin without its final newline. It reads only enough of a long value
// for the node to reject it.
func Secret(ctx context.Context, stdin io.Reader, prompt io.Writer, name, file string) ([]byte, error) {
	const limit = protocol.MaxSecret + int64(len("\r\n")) + 1
	if file != "" {
		return disk.ReadHead(file, limit)
	}
	if f, ok := stdin.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return readHidden(ctx, f, prompt, "Value of "+name+": ")
	}
	value, err := io.ReadAll(io.LimitReader(stdin, limit))
	if line, ok := bytes.CutSuffix(value, []byte("\n")); ok {
		value = bytes.TrimSuffix(line, []byte("\r"))
	}
	return value, err
}

// maxTyped is the length at which a terminal may silently truncate a line. Linux allows 4,095 bytes,
// and macOS 1,023.
const maxTyped = 1023

// readHidden reads a line from a terminal without echo. It restores the echo if ctx is canceled.
func readHidden(ctx context.Context, tty *os.File, w io.Writer, prompt string) ([]byte, error) {
	fd := int(tty.Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	fmt.Fprint(w, prompt)
	defer fmt.Fprintln(w)
	value, err := Abandon(ctx, func() ([]byte, error) { return term.ReadPassword(fd) })
	if ctx.Err() != nil {
		_ = term.Restore(fd, state)
		return nil, ctx.Err()
	}
	if len(value) >= maxTyped {
		return nil, fmt.Errorf("the terminal may have truncated a value of %d bytes; pipe it in, or use --file", len(value))
	}
	return value, err
}
