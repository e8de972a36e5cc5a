package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Defaults for zero limits. They match those of subprocesses.
const (
	defaultOutput  = 4 << 30
	defaultTimeout = time.Hour
)

var errOutput = errors.New("output limit")

// runFunc runs an in-process function as a program and returns its log. It reports failures in the
// same form as a subprocess.
func runFunc(ctx context.Context, strays *abandonedFuncs, name string, f Func, limits protocol.Limits, listener io.Writer, in io.Reader, out io.Writer) ([]byte, error) {
	if limits.Timeout <= 0 {
		limits.Timeout = defaultTimeout
	}
	if limits.Output <= 0 {
		limits.Output = defaultOutput
	}
	timed, cancel := context.WithTimeout(ctx, limits.Timeout)
	defer cancel()
	log := newLogBuffer(limits.Log)
	limited := &limitWriter{ctx: timed.Err, w: out, left: limits.Output}
	err := strays.call(timed, name, f, funcInput{ctx: timed.Err, r: in}, limited, io.MultiWriter(log, listener))
	switch {
	case err == nil && !limited.over:
	case limited.over:
		err = &subprocess.Error{Kind: protocol.FailOutput, Text: fmt.Sprintf("printed more than its limit of %d bytes", limits.Output)}
	case ctx.Err() == nil && timed.Err() != nil:
		err = &subprocess.Error{Kind: protocol.FailTime, Text: fmt.Sprintf("ran longer than its limit of %s", limits.Timeout)}
	default:
		var panicked *subprocess.Error
		var failed *Failed // such as a lost side input, which is not the function's fault
		if !errors.As(err, &panicked) && !errors.As(err, &failed) {
			err = &subprocess.Error{Kind: protocol.FailExit, Code: 1, Text: "returned an error: " + err.Error()}
		}
	}
	return log.Bytes(), err
}

// funcInput fails once the function's context is done, which stops a function that only reads and
// writes.
type funcInput struct {
	ctx func() error
	r   io.Reader
}

func (f funcInput) Read(p []byte) (int, error) {
	if err := f.ctx(); err != nil {
		return 0, err
	}
	return f.r.Read(p)
}

// limitWriter fails once the function's context is done or its output limit is reached.
type limitWriter struct {
	ctx  func() error
	w    io.Writer
	left int64
	over bool
}

func (l *limitWriter) Write(p []byte) (int, error) {
	if err := l.ctx(); err != nil {
		return 0, err
	}
	if int64(len(p)) > l.left {
		l.over = true
		return 0, errOutput
	}
	l.left -= int64(len(p))
	return l.w.Write(p)
}
