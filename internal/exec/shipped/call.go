package shipped

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// maxInputs limits the streams of a call plus the side inputs that it opens.
const maxInputs = 1 << 16

var (
	errProtocol = errors.New("the worker protocol was violated")
	// errStale means that an idle worker had died, and that the call has not started.
	errStale = errors.New("the idle worker has exited")
)

// call runs a call. If the worker is not reusable, it has exited.
func (p *process) call(ctx context.Context, c *Call) (reusable bool, err error) {
	p.log.attach(c.Log)
	defer p.log.attach(nil)
	stop := context.AfterFunc(ctx, p.kill)
	s := &session{process: p, Call: c}
	warm := p.greeted
	r, err := s.run(ctx)
	s.close()
	if errors.Is(err, errExited) {
		if err = p.explainExit(); warm && !s.begun {
			err = errStale
		}
	}
	if canceled := !stop(); canceled {
		err = ctx.Err()
	}
	if err != nil {
		p.kill()
		<-p.exited
		return false, err
	}
	p.log.finish(r.Log)
	c.PeakMemory = r.Peak
	if r.Kind != "" {
		return true, &subprocess.Error{Kind: r.Kind, Code: r.Code, Text: string(r.Error)}
	}
	return true, nil
}

// session is the node's side of one call.
type session struct {
	*process
	*Call
	opened []io.ReadCloser // side inputs, which are numbered after the streams
	begun  bool            // the worker has started the call
}

// run starts the call and answers the worker's frames until it replies.
func (s *session) run(ctx context.Context) (r reply, err error) {
	if !s.greeted {
		if err := s.greet(); err != nil {
			return r, err
		}
	}
	q := request{Func: s.Func, Args: s.Args, Index: s.Index, Tasks: s.Tasks, Streams: len(s.Streams)}
	if err := s.send(frame{kind: frameCall, content: protocol.Encode(q)}); err != nil {
		return r, err
	}
	for {
		f, err := s.receive()
		if err != nil {
			return r, err
		}
		switch f.kind {
		case frameBegin:
			s.begun = true
		case frameRead:
			err = s.sendChunk(f.input)
		case frameOpen:
			err = s.open(ctx, f.input)
		case frameOutput:
			_, err = s.Out.Write(f.content)
		case frameReply:
			return s.end(f.content)
		default:
			err = fmt.Errorf("%w: an unknown frame %q", errProtocol, f.kind)
		}
		if err != nil {
			return r, err
		}
	}
}

// end decodes the reply, and waits for the rest of the call's log.
func (s *session) end(content []byte) (r reply, err error) {
	if err := protocol.Decode(content, &r); err != nil {
		return r, fmt.Errorf("%w: %w", errProtocol, err)
	}
	switch r.Kind {
	case "", protocol.FailExit, protocol.FailTrap, protocol.FailLoad:
	default: // only the node may blame a host, an input or a limit
		return r, fmt.Errorf("%w: a failure of the kind %q", errProtocol, r.Kind)
	}
	select {
	case <-s.log.ended:
	case <-s.exited:
	}
	return r, nil
}

func (s *session) open(ctx context.Context, side int) error {
	if len(s.Streams)+len(s.opened) >= maxInputs {
		return fmt.Errorf("%w: more than %d inputs", errProtocol, maxInputs)
	}
	in, err := s.Beside(ctx, side)
	if err == nil {
		s.opened = append(s.opened, in)
	}
	return err
}

func (s *session) sendChunk(input int) error {
	var in io.Reader
	switch side := input - len(s.Streams); {
	case side < 0:
		in = s.Streams[input]
	case side < len(s.opened):
		in = s.opened[side]
	default:
		return fmt.Errorf("%w: there is no input %d", errProtocol, input)
	}
	// Unlike io.ReadFull, this loop does not mistake the io.ErrUnexpectedEOF of a truncated input
	// for its end.
	for n := 0; ; {
		more, err := in.Read(s.buf[n:])
		switch n += more; {
		case err == io.EOF: // readers return io.EOF unwrapped
			return s.send(frame{frameLast, input, s.buf[:n]})
		case err != nil:
			return err
		case n == len(s.buf):
			return s.send(frame{frameData, input, s.buf})
		}
	}
}

func (s *session) close() {
	for _, in := range s.opened {
		_ = in.Close() // nothing was written
	}
}
