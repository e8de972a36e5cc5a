package task

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/exec/gofunc"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

var errOutput = errors.New("output limit")

// runFunc runs an in-process function as a program and returns its log. It reports failures in the
// same form as a subprocess.
func runFunc(ctx context.Context, strays *gofunc.Caller, name string, f Func, limits protocol.Limits,
	listener io.Writer, in io.Reader, out io.Writer) ([]byte, error) {
	limits = subprocess.WithDefaults(limits)
	timed, cancel := context.WithTimeout(ctx, limits.Timeout)
	defer cancel()
	log, printed := stream.NewHeadTail(limits.Log), int64(0)
	limited := func(p []byte) (int, error) {
		if printed += int64(len(p)); printed > limits.Output {
			return 0, errOutput
		}
		return out.Write(p)
	}
	err := strays.Call(timed, name, f, stream.UntilDone(timed, in.Read), stream.UntilDone(timed, limited), io.MultiWriter(log, listener))
	switch {
	case printed > limits.Output:
		err = &subprocess.Error{Kind: protocol.FailOutput, Text: fmt.Sprintf("printed more than its limit of %d bytes", limits.Output)}
	case err == nil:
	case ctx.Err() == nil && timed.Err() != nil:
		err = &subprocess.Error{Kind: protocol.FailTime, Text: fmt.Sprintf("ran longer than its limit of %s", limits.Timeout)}
	default:
		var panicked *subprocess.Error
		var failed *Failed // such as a lost side input, which is not the function's fault
		if !errors.As(err, &panicked) && !errors.As(err, &failed) {
			exit := &subprocess.Error{Kind: protocol.FailExit, Code: 1, Text: "returned an error: " + err.Error()}
			err = cause.Mark(exit, classifyReturned(err))
		}
	}
	return log.Bytes(), err
}
