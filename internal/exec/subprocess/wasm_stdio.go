package subprocess

import "io"

// input is a module's standard input. Each consumed frame earns the parent one credit.
type input struct {
	s     *server
	t     *childTask
	frame []byte // the current frame
	rest  []byte // its unread part
	idle  func() // called before waiting
}

func (in *input) Read(p []byte) (int, error) {
	for len(in.rest) == 0 {
		frame, ok := in.next()
		if !ok {
			return 0, io.EOF
		}
		in.frame, in.rest = frame, frame
	}
	n := copy(p, in.rest)
	in.rest = in.rest[n:]
	if len(in.rest) == 0 {
		in.s.recycle(in.frame)
		if in.s.Send(frameCredit, nil) != nil {
			in.s.shutdown()
		}
	}
	return n, nil
}

func (in *input) next() ([]byte, bool) {
	select {
	case frame, ok := <-in.t.input:
		return frame, ok
	default:
	}
	in.idle()
	frame, ok := <-in.t.input
	return frame, ok
}

// output buffers a module's standard output, because many modules print one line at a time.
type output struct {
	s   *server
	buf []byte
}

func (o *output) Write(p []byte) (int, error) {
	if len(o.buf)+len(p) > chunkSize {
		o.flush()
	}
	for rest := p; ; {
		n := min(len(rest), chunkSize-len(o.buf))
		o.buf = append(o.buf, rest[:n]...)
		if rest = rest[n:]; len(rest) == 0 {
			return len(p), nil
		}
		o.flush()
	}
}

func (o *output) flush() {
	if len(o.buf) == 0 {
		return
	}
	if o.s.Send(frameOutput, o.buf) != nil {
		o.s.shutdown()
	}
	o.buf = o.buf[:0]
}

// logWriter sends standard error unbuffered, so that it survives if the child is killed.
type logWriter struct{ s *server }

func (l logWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), chunkSize)
		if l.s.Send(frameLog, rest[:n]) != nil {
			l.s.shutdown()
		}
		rest = rest[n:]
	}
	return len(p), nil
}
