package shellcmd

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/protocol"
)

// The live output of a script is a copy of its reports, without the returned files and with notes
// from the worker. It has one report for each attempt.

// These parts appear only in live output.
const (
	partNote     = 'n' // a line from the worker
	partRestored = 'r' // the number of following bytes of standard output that an earlier run wrote
)

// Restored announces that the next n bytes of standard output come from a checkpoint.
func (r *ReportWriter) Restored(n int64) error {
	return r.part(partRestored, binary.AppendVarint(nil, n))
}

// Note writes a line from the worker to live output.
func (r *ReportWriter) Note(line string) error {
	return r.part(partNote, []byte(protocol.Cut(line, MaxPart)))
}

// scanner is a writer that splits reports into their parts, however the writes divide them.
type scanner struct {
	each func(kind byte, content []byte) error
	buf  []byte
}

func (s *scanner) Write(p []byte) (int, error) {
	s.buf = append(s.buf, p...)
	rest := s.buf
	for len(rest) >= partHeader {
		n := binary.BigEndian.Uint32(rest[1:])
		if n > MaxPart {
			return 0, fmt.Errorf("%w: a part of %d bytes", ErrMalformed, n)
		}
		end := partHeader + int(n)
		if len(rest) < end {
			break
		}
		if err := s.each(rest[0], rest[partHeader:end]); err != nil {
			return 0, err
		}
		rest = rest[end:]
	}
	s.buf = append(s.buf[:0], rest...)
	return len(p), nil
}

// LiveCopy returns a writer that takes reports and writes their live output to r.
func (r *ReportWriter) LiveCopy() io.Writer {
	return &scanner{each: func(kind byte, content []byte) error {
		if kind == partFile || kind == partData {
			return nil
		}
		return r.part(kind, content)
	}}
}

// StdoutCopy returns a writer that takes reports and writes their standard output to w.
func StdoutCopy(w io.Writer) io.Writer {
	return &scanner{each: func(kind byte, content []byte) (err error) {
		if kind == partStdout {
			_, err = w.Write(content)
		}
		return err
	}}
}

// LiveSink receives the contents of live output.
type LiveSink struct {
	Stdout, Stderr io.Writer
	Note           func(line string)
	Restored       func(n int64)  // see ReportWriter.Restored
	End            func(*Outcome) // called at the end of each attempt
}

// NewLiveParser returns a writer that takes live output and passes its contents to a sink.
func NewLiveParser(to LiveSink) io.Writer {
	return &scanner{each: func(kind byte, content []byte) (err error) {
		switch kind {
		case partStdout:
			_, err = to.Stdout.Write(content)
		case partStderr:
			_, err = to.Stderr.Write(content)
		case partNote:
			to.Note(string(content))
		case partRestored:
			n, _ := binary.Varint(content) // 0 if it is malformed
			to.Restored(n)
		case partEnd:
			var end Outcome
			if err := protocol.Decode(content, &end); err != nil {
				return fmt.Errorf("%w: %w", ErrMalformed, err)
			}
			to.End(&end)
		default:
			err = fmt.Errorf("%w: a part of kind %q", ErrMalformed, kind)
		}
		return err
	}}
}
