package daemon

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/input"
)

// A token on the command line is visible in the shell's history and the process list. Standard
// input and private files avoid that.

// maxTokenLine is longer than any token.
const maxTokenLine = 1 << 20

// ReadTokenFile reads a token from a file, and warns if other users can read it.
func ReadTokenFile(path string, stderr io.Writer) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("reading the token: %w", err)
	}
	defer f.Close()
	const others = 0o077
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&others != 0 {
		fmt.Fprintf(stderr, "meshnode: warning: other users can read the token in %s; protect it with: chmod 600 %s\n",
			termtext.Printable(path), shellword.Path(path))
	}
	token, err := tokenLine(f)
	if err != nil {
		return "", fmt.Errorf("reading the token from %s: %w", path, err)
	}
	return token, nil
}

// ReadToken reads a token, or returns when ctx is done.
func ReadToken(ctx context.Context, in io.Reader) (string, error) {
	return input.Abandon(ctx, func() (string, error) { return tokenLine(in) })
}

// tokenLine returns the first line that is not blank.
func tokenLine(in io.Reader) (string, error) {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxTokenLine)
	for lines.Scan() {
		if token := strings.TrimSpace(lines.Text()); token != "" {
			return token, nil
		}
	}
	if err := lines.Err(); err != nil {
		return "", err
	}
	return "", errors.New("the input is empty")
}
