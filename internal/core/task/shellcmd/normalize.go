package shellcmd

import (
	"bufio"
	"io"
	"path"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Spool holds data until it is needed.
type Spool interface {
	io.Writer
	// Drain writes the data to w, and empties the spool.
	Drain(w io.Writer) error
}

// Normalize copies reports in a form that depends only on what their commands produced, so that the
// reports of two nodes can be compared byte for byte. It omits timings, job slots, and the times and
// permissions of files. Standard error waits in the spool and follows the files, and all but the
// last part of a stream are full.
func Normalize(to io.Writer, from io.Reader, stderr Spool) error {
	w, in := NewReportWriter(to), bufio.NewReader(from)
	stream := &fullParts{r: w}
	for {
		stream.kind = partStdout
		end, err := ReadReport(in, Sink{Stdout: stream, Stderr: stderr, File: func(f File) (io.WriteCloser, error) {
			if err := stream.begin(partData); err != nil {
				return nil, err
			}
			f.Attrs, f.Was = nil, nil
			f.Edited = false
			return stream, w.part(partFile, protocol.Encode(f.widened()))
		}})
		if err == io.EOF { // ReadReport does not wrap it
			return nil
		} else if err != nil {
			return err
		}
		end.Started, end.Duration, end.Slot = time.Time{}, 0, 0
		end.Left = slices.DeleteFunc(end.Left, path.IsAbs) // only some nodes see what is left in /tmp
		if err := stream.begin(partStderr); err != nil {
			return err
		}
		if err := stderr.Drain(stream); err != nil {
			return err
		}
		if err := stream.Close(); err != nil {
			return err
		}
		if err := w.End(end); err != nil {
			return err
		}
	}
}

// fullParts writes a stream as parts whose sizes do not depend on those of the writes.
type fullParts struct {
	r    *ReportWriter
	kind byte
	held []byte
}

func (p *fullParts) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		n := min(len(rest), MaxPart-len(p.held))
		if p.held, rest = append(p.held, rest[:n]...), rest[n:]; len(p.held) == MaxPart {
			if err := p.Close(); err != nil {
				return 0, err
			}
		}
	}
	return len(b), nil
}

// Close writes the bytes that are held. The stream may continue afterward.
func (p *fullParts) Close() error {
	_, err := parts{p.r, p.kind}.Write(p.held)
	p.held = p.held[:0]
	return err
}

// begin ends the current stream and starts one of another type.
func (p *fullParts) begin(kind byte) error {
	err := p.Close()
	p.kind = kind
	return err
}
