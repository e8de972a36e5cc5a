package subprocess_test

import (
	"io"
	"testing"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/subprocess/subprocesstest"
)

var (
	newTestPool = subprocesstest.NewPool
	runWith     = subprocesstest.Run
	wantKind    = subprocesstest.WantKind
	wantEmpty   = subprocesstest.WantEmpty
)

func TestMain(m *testing.M) {
	subprocess.ServeIfChild(command.Kind)
	subprocesstest.ServeIfNode(func(text string) subprocess.Program { return command.Single{Text: text} })
	goleak.VerifyTestMain(m)
}

func runShell(t testing.TB, p *subprocesstest.Pool, text, in string) subprocesstest.Result {
	t.Helper()
	return runWith(t, p, subprocess.Run{Program: command.Single{Text: text}}, in)
}

// endless is an infinite reader that counts the bytes read.
type endless struct{ taken int64 }

func (e *endless) Read(p []byte) (int, error) {
	e.taken += int64(len(p))
	return len(p), nil
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error)  { return 0, f.err }
func (f failing) Write([]byte) (int, error) { return 0, f.err }

var _ io.ReadWriter = failing{}
