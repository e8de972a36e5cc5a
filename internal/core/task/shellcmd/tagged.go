package shellcmd

import (
	"bytes"
	"io"
)

// Tagged is a writer that prefixes each line with a tag and a tab.
type Tagged struct {
	W       io.Writer
	Tag     string
	midLine bool // the last write ended without a newline
	buf     []byte
}

// Write implements io.Writer. Each call makes exactly one write to W.
func (t *Tagged) Write(b []byte) (int, error) {
	t.buf = t.buf[:0]
	for line := range bytes.Lines(b) {
		if !t.midLine {
			t.buf = append(append(t.buf, t.Tag...), '\t')
		}
		t.buf = append(t.buf, line...)
		t.midLine = line[len(line)-1] != '\n'
	}
	if _, err := t.W.Write(t.buf); err != nil {
		return 0, err
	}
	return len(b), nil
}

// EndLine writes a newline if the last line lacks one, so that the next tag starts a line.
func (t *Tagged) EndLine() error {
	if !t.midLine {
		return nil
	}
	_, err := t.Write([]byte{'\n'})
	return err
}
