package shipped

import "io"

// input is a stream or a side input. It asks for the next chunk as soon as it receives one, so that
// the node fetches and merges while the function computes.
type input struct {
	w      *worker
	number int
	next   chan frame
	chunk  frame // zero before the first read
	rest   []byte
}

func (w *worker) newInput() *input {
	w.mu.Lock()
	defer w.mu.Unlock()
	in := &input{w: w, number: len(w.inputs), next: make(chan frame, 1)}
	w.inputs = append(w.inputs, in)
	return in
}

func (in *input) Read(p []byte) (int, error) {
	for len(in.rest) == 0 {
		if err := in.advance(); err != nil {
			return 0, err
		}
	}
	n := copy(p, in.rest)
	in.rest = in.rest[n:]
	return n, nil
}

func (in *input) advance() error {
	in.w.recycle(in.chunk.content)
	in.chunk.content = nil
	switch in.chunk.kind {
	case frameLast:
		return io.EOF
	case 0:
		if err := in.ask(); err != nil {
			return err
		}
	}
	in.chunk = <-in.next
	if in.rest = in.chunk.content; in.chunk.kind == frameLast {
		return nil
	}
	return in.ask()
}

func (in *input) ask() error { return in.w.send(frame{kind: frameRead, input: in.number}) }

// output is the output of the current call.
type output struct{ w *worker }

func (o output) Write(p []byte) (n int, err error) {
	for n < len(p) {
		size := min(len(p)-n, chunkSize)
		if err := o.w.send(frame{kind: frameOutput, content: p[n : n+size]}); err != nil {
			return n, err
		}
		n += size
	}
	return n, nil
}
