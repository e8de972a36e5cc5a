package named

import (
	"bytes"
	"strings"
)

const (
	// These bound, in bytes, one line of a Complaints and all of them.
	maxComplaint  = 4 << 10
	maxComplaints = 32 << 10
)

// Complaints is a writer for standard error that keeps the lines which report something as missing. The zero value is empty.
type Complaints struct {
	unfinished []byte
	found      strings.Builder
}

// Write never fails.
func (c *Complaints) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		room := max(0, maxComplaint-len(c.unfinished))
		c.unfinished = append(c.unfinished, line[:min(len(line), room)]...)
		if line[len(line)-1] != '\n' {
			continue
		}
		if c.found.Len() < maxComplaints && missingText.Match(c.unfinished) {
			c.found.WriteString(string(c.unfinished) + "\n")
		}
		c.unfinished = c.unfinished[:0]
	}
	return len(p), nil
}

// String returns the lines, for [Finder.Missed], or "".
func (c *Complaints) String() string {
	if !missingText.Match(c.unfinished) {
		return c.found.String()
	}
	return c.found.String() + string(c.unfinished)
}
