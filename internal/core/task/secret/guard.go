package secret

import (
	"bytes"
	"io"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// MinGuarded is the length from which a secret must not appear in a result. A shorter one would match ordinary data.
const MinGuarded = 8

// LeakError means that a result contains a secret.
type LeakError struct{ Name string }

func (e *LeakError) Error() string {
	return "its result contains the secret " + e.Name + ", and every member could read it; keep the value out of its output and files"
}

// guard is the writer of Guard.
type guard struct {
	to      io.Writer
	secrets []protocol.Secret
	overlap int    // one less than the longest value
	tail    []byte // the last overlap bytes that were written
	err     error
}

// Guard returns a writer that fails with a *LeakError at the write that completes a secret's value, and passes on the
// earlier ones. The writer is not safe for concurrent use.
func Guard(w io.Writer, secrets []protocol.Secret) io.Writer {
	g := &guard{to: w}
	for _, s := range secrets {
		s.Value = strings.TrimSpace(s.Value) // a shell drops a final newline
		if len(s.Value) >= MinGuarded {
			g.secrets = append(g.secrets, s)
			g.overlap = max(g.overlap, len(s.Value)-1)
		}
	}
	if len(g.secrets) == 0 {
		return w
	}
	return g
}

func (g *guard) Write(p []byte) (int, error) {
	seam := append(g.tail, p[:min(len(p), g.overlap)]...)
	for _, s := range g.secrets {
		value := []byte(s.Value)
		if g.err == nil && (bytes.Contains(seam, value) || bytes.Contains(p, value)) {
			g.err = &LeakError{Name: s.Name}
		}
	}
	if g.err != nil {
		return 0, g.err
	}

	last := seam
	if len(p) > g.overlap {
		last = p
	}
	g.tail = append(seam[:0], last[max(0, len(last)-g.overlap):]...)
	return g.to.Write(p)
}
