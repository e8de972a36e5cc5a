package command

import (
	"strconv"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
)

var (
	newTestPool    = subprocesstest.NewPool
	runWith        = subprocesstest.Run
	wantKind       = subprocesstest.WantKind
	wantEmpty      = subprocesstest.WantEmpty
	wantOnlySpares = subprocesstest.WantOnlySpares
)

func TestMain(m *testing.M) {
	subprocess.ServeIfChild(Kind)
	goleak.VerifyTestMain(m)
}

func runShell(t testing.TB, p *subprocesstest.Pool, text, in string) subprocesstest.Result {
	t.Helper()
	return runWith(t, p, subprocess.Run{Program: Single{Text: text}}, in)
}

// childOf returns the ID of the child that serves the next command.
func childOf(t *testing.T, p *subprocesstest.Pool) int {
	t.Helper()
	pid, err := strconv.Atoi(strings.TrimSpace(runShell(t, p, "echo $PPID", "").Out))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

func shipping(files ...subprocess.File) Setup { return Setup{Files: Files{Shipped: files}} }
