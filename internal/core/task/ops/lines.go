package ops

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// terminator returns the byte that ends a line.
func terminator(zero bool) byte {
	if zero {
		return 0
	}
	return '\n'
}

// splitLines is like scanLines, but adds the line's position in r to errors.
func splitLines(r io.Reader, end byte, do func(line []byte) error) error {
	if n, err := scanLines(r, end, do); err != nil && !errors.Is(err, errEnough) {
		return fmt.Errorf("record %d: %w", n, err)
	}
	return nil
}

// scanLines calls do with each line of r, without its terminator. The line is valid only during
// the call. It returns the first error with the number of its line.
func scanLines(r io.Reader, end byte, do func(line []byte) error) (int64, error) {
	in := bufio.NewReaderSize(r, pieceSize)
	var long []byte
	for n := int64(1); ; n++ {
		line, err := in.ReadSlice(end)
		if err == bufio.ErrBufferFull {
			long = append(long[:0], line...)
			for err == bufio.ErrBufferFull && len(long) <= record.Max {
				line, err = in.ReadSlice(end)
				long = append(long, line...)
			}
			line = long
		}
		last := err == io.EOF
		switch {
		case len(line) > record.Max:
			err = record.ErrTooLong
		case err == nil:
			err = do(line[:len(line)-1])
		case last && len(line) == 0:
			return n, nil
		case last:
			err = do(line)
		}
		if err != nil || last {
			return n, err
		}
	}
}

// newlines converts CRLF and CR to LF and terminates the last line. Hadoop Streaming reads the
// output of programs this way.
type newlines struct{}

func (*newlines) run(t Task, out *output, _ io.Writer) error {
	r, err := t.only()
	if err != nil {
		return err
	}
	buf, previous := make([]byte, pieceSize), byte('\n')
	for err == nil {
		var n int
		n, err = r.Read(buf)
		for data := buf[:n]; len(data) > 0; {
			if previous == '\r' && data[0] == '\n' {
				data, previous = data[1:], '\n'
				continue
			}
			piece := data
			if i := bytes.IndexByte(data, '\r'); i >= 0 {
				piece = data[:i+1]
			}
			data, previous = data[len(piece):], piece[len(piece)-1]
			if previous == '\r' {
				piece[len(piece)-1] = '\n'
			}
			if _, err := out.Write(piece); err != nil {
				return err
			}
		}
	}
	if err != io.EOF {
		return err
	}
	if previous != '\n' && previous != '\r' {
		return out.line(nil)
	}
	return nil
}
