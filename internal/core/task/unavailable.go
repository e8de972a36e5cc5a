package task

import (
	"bytes"
	"cmp"
	"io"
	"sync"

	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/core/task/redact"
	"github.com/meshnode/meshnode/protocol"
)

// unavailableMark starts a line of standard error that says why this node cannot run the job.
var unavailableMark = []byte("reporter:unavailable:")

func (c *counters) noteUnavailable(line []byte, secrets []string) {
	if why, is := bytes.CutPrefix(line, unavailableMark); is {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unavailable = cmp.Or(c.unavailable, redact.String(string(bytes.TrimSpace(why)), secrets), "the program gave no reason")
	}
}

// orUnavailable returns a host failure if a program has reported that the node cannot run it, and
// otherwise the program's own error.
func (t *running) orUnavailable(err error) error {
	t.counters.mu.Lock()
	defer t.counters.mu.Unlock()
	if t.counters.unavailable == "" || !image.HasOtherContent(t.w.Manifest) {
		return err
	}
	return &program.Error{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: t.counters.unavailable}
}

// withoutUnavailable removes the lines with unavailableMark from a log. The run's error already gives
// their reason, and is often shown together with the log.
func withoutUnavailable(log []byte) []byte {
	var kept []byte
	for line := range bytes.Lines(log) {
		if !bytes.HasPrefix(line, unavailableMark) {
			kept = append(kept, line...)
		}
	}
	return bytes.TrimLeft(kept, "\n")
}

// unavailableFilter does for a live log what withoutUnavailable does for a stored one. It holds back the start of a
// line only while that may become unavailableMark, so progress bars pass at once. It is safe for concurrent use.
type unavailableFilter struct {
	to io.Writer // never fails

	mu      sync.Mutex
	matched int  // the bytes of unavailableMark with which the current line starts
	passing bool // the current line has turned out to be another one
}

func (f *unavailableFilter) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	kept := make([]byte, 0, len(p))
	for part := range bytes.Lines(p) {
		expected := unavailableMark[f.matched:]
		n := min(len(part), len(expected))
		switch {
		case f.passing:
			kept = append(kept, part...)
		case bytes.Equal(part[:n], expected[:n]):
			f.matched += n
		default:
			kept = append(kept, unavailableMark[:f.matched]...)
			kept = append(kept, part...)
			f.passing = true
		}
		if part[len(part)-1] == '\n' {
			f.matched = 0
			f.passing = false
		}
	}
	_, err := f.to.Write(kept)
	return len(p), err
}
