package task

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/gofunc"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/protocol"
)

func TestCauseOfReturnedError(t *testing.T) {
	for returned, want := range map[error]protocol.Cause{
		ops.Check("frob", nil):          protocol.CauseOperation,
		ops.Check("cat", []byte("[")):   protocol.CauseOperation,
		errors.New("unknown operation"): protocol.CauseOther,
	} {
		f := func(context.Context, io.Reader, io.Writer, io.Writer) error { return returned }
		_, err := runFunc(t.Context(), &gofunc.Caller{}, "f", f, protocol.Limits{}, io.Discard, strings.NewReader(""), io.Discard)
		if got := failedIn("", err).Cause(); got != want {
			t.Errorf("%v: the cause is %q, want %q", returned, got, want)
		}
	}
}
