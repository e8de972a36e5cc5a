package subprocess_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
)

var (
	newTestPool = subprocesstest.NewPool
	runWith     = subprocesstest.Run
	wantKind    = subprocesstest.WantKind
	wantEmpty   = subprocesstest.WantEmpty
)

func TestMain(m *testing.M) {
	subprocess.ServeIfChild(command.Kind, subprocess.Kind{Name: lockedKind, NewHandler: newLockedWriter})
	subprocesstest.ServeIfNode(func(text string) subprocess.Program {
		if text == lockedKind {
			return &lockedWriter{}
		}
		return command.Single{Text: text}
	})
	goleak.VerifyTestMain(m)
}

const lockedKind = "locked"

// lockedWriter is a program and its handler. It prints its process ID, and prints again once its node is gone.
// Meanwhile it holds the lock of Shutdown, as the handler of commands does while it starts one.
type lockedWriter struct{ mu sync.Mutex }

func newLockedWriter(string) subprocess.Handler { return &lockedWriter{} }

func (*lockedWriter) Plan() (subprocess.Plan, error) {
	return subprocess.Plan{Kind: lockedKind, Input: subprocess.InputNone}, nil
}

func (w *lockedWriter) Run(t *subprocess.Task) subprocess.Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	node := os.Getppid()
	fmt.Fprintln(t.Stdout, os.Getpid())
	lifetime.Poll(context.Background(), time.Millisecond, func() bool { return os.Getppid() != node })
	fmt.Fprintln(t.Stdout, "too late")
	return subprocess.Result{}
}

func (w *lockedWriter) Shutdown() { w.mu.Lock() }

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
