package task

import (
	"bytes"
	"io"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/redact"
	"github.com/meshnode/meshnode/protocol"
)

// counters collects the counters of a task's programs. As in Hadoop Streaming, a program writes
// reporter:counter:GROUP,NAME,AMOUNT to standard error. A line that is malformed, exceeds the
// limits or names a control counter is treated as ordinary log output.
type counters struct {
	mu   sync.Mutex
	list []protocol.Counter
	// unavailable is the reason in a line that starts with unavailableMark.
	unavailable string
}

func (c *counters) all() []protocol.Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.list
}

// addFinding adds the finding of a built-in operation.
func (c *counters) addFinding(f ops.Finding) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = ops.AddFinding(c.list, f)
}

// reset discards all counters.
func (c *counters) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = nil
}

// writer returns a writer that parses the standard error of one program. It removes the secrets
// from the names that it finds. Removing them first could damage a line's syntax or its amount.
func (c *counters) writer(secrets ...string) io.Writer {
	return &stream.Lines{Limit: maxCounterLine, Each: func(line []byte) { c.add(line, secrets) }}
}

func (c *counters) add(line []byte, secrets []string) {
	c.noteUnavailable(line, secrets)
	rest, is := bytes.CutPrefix(bytes.TrimSuffix(line, []byte("\r")), counterMark)
	if !is {
		return
	}
	fields := strings.Split(string(rest), ",")
	if len(fields) != 3 || !utf8.Valid(rest) {
		return
	}
	if len(fields[0]) > protocol.MaxCounterName || len(fields[1]) > protocol.MaxCounterName {
		return
	}
	n, err := strconv.ParseInt(strings.TrimSpace(fields[2]), 10, 64)
	if err != nil {
		return
	}
	one := protocol.Counter{Group: fields[0], Name: fields[1], N: n}
	if one.IsControl() {
		return
	}
	if len(secrets) > 0 {
		for _, name := range []*string{&one.Group, &one.Name} {
			*name = protocol.Cut(redact.String(*name, secrets), protocol.MaxCounterName)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list, _ = protocol.AddCounter(c.list, one)
}

var counterMark = []byte("reporter:counter:")

// maxCounterLine exceeds the length of any valid counter line, and leaves room for a reason after
// unavailableMark.
const maxCounterLine = 1024
