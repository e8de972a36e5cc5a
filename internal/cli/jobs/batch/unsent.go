package batch

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/notice"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

const (
	// These bound, in bytes, one line of a missedLines and all of them.
	maxMissedLine  = 4 << 10
	maxMissedLines = 32 << 10
)

// missedLines collects the lines in which scripts report missing files. The zero value is empty.
type missedLines struct {
	unfinished []byte
	found      strings.Builder
}

// add takes the next bytes of standard error.
func (m *missedLines) add(p []byte) {
	for line := range bytes.Lines(p) {
		room := max(0, maxMissedLine-len(m.unfinished))
		m.unfinished = append(m.unfinished, line[:min(len(line), room)]...)
		if line[len(line)-1] != '\n' {
			continue
		}
		if m.found.Len() < maxMissedLines && script.ReportsMissing(m.unfinished) {
			m.found.WriteString(string(m.unfinished) + "\n")
		}
		m.unfinished = m.unfinished[:0]
	}
}

func (m *missedLines) text() string { return m.found.String() + string(m.unfinished) }

// report names the local paths among them. A script may have gone on without those, so this does not depend on
// its exit status.
func (m *missedLines) report(job *script.Job, returned map[string]bool, stderr io.Writer) {
	if missed := job.Missed(m.text(), returned); len(missed) > 0 {
		lead := "submit it again with"
		if job.HasWorkdir() {
			lead = "put that on the node, or submit it again without --workdir, and with"
		}
		paths, hint := notice.DescribeUnsent(missed, lead)
		fmt.Fprintf(stderr, "meshnode: warning: the script did not find what is only on this machine: %s\nhint: %s\n", paths, hint)
	}
}
