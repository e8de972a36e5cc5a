package subprocess

import (
	"errors"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/stream"
)

// emit sends a frame to the parent.
func (s *server) emit(kind frame.Kind, content []byte) { _ = s.Send(kind, content) }

// writer returns a writer that sends frames of one type.
func (s *server) writer(kind frame.Kind) io.Writer {
	return stream.Sink(func(p []byte) error {
		for chunk := range slices.Chunk(p, maxOutputFrame) {
			s.emit(kind, chunk)
		}
		return nil
	})
}

// ErrStopped is returned by reads of a task's input once the task is stopped.
var ErrStopped = errors.New("the task was stopped")

// input reads the input frames of a task. Each consumed frame earns the parent one
// credit.
type input struct {
	s     *server
	t     *Task
	idle  func() error // if set, is called before waiting
	frame []byte       // the current frame
	rest  []byte       // its unread part
}

func (in *input) Read(p []byte) (int, error) {
	for len(in.rest) == 0 {
		if in.idle != nil && len(in.t.input) == 0 {
			if err := in.idle(); err != nil {
				return 0, err
			}
		}
		select {
		case content, ok := <-in.t.input:
			if !ok {
				return 0, io.EOF
			}
			in.frame, in.rest = content, content
		case <-in.t.stop:
			return 0, ErrStopped
		}
	}
	n := copy(p, in.rest)
	if in.rest = in.rest[n:]; len(in.rest) == 0 {
		in.s.recycle(in.frame)
		in.s.emit(frameCredit, nil)
	}
	return n, nil
}

func (s *server) buffer() []byte {
	select {
	case b := <-s.free:
		return b
	default:
		return make([]byte, ChunkSize)
	}
}

func (s *server) recycle(b []byte) {
	if cap(b) != ChunkSize {
		return
	}
	select {
	case s.free <- b:
	default:
	}
}
