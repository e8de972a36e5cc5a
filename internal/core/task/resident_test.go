package task_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/usage"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// residentShell defines next, which skips one of the node's frames.
const residentShell = `next() {
	set -- $(dd bs=1 count=4 2>/dev/null | od -An -tu1)
	[ $# = 4 ] && dd bs=1 count=$(($3 * 256 + $4)) >/dev/null 2>&1
}
`

// residentJob returns a runner, and a job of three tasks for a resident shell script.
func residentJob(t *testing.T, script string) (*blocks, *task.Runner, *commands.Host, *protocol.Manifest) {
	t.Helper()
	b := &blocks{data: map[protocol.CID][]byte{}}
	pool := subprocess.NewPool(subprocess.Config{Size: 1, Dir: t.TempDir()})
	t.Cleanup(func() { _ = pool.Close() })
	program := &protocol.Program{Kind: protocol.Exec, Command: residentShell + script, Resident: true}
	m := b.job(t, []string{"a\nb\nc\n"}, 2, protocol.Stage{Kind: protocol.MapStage, Steps: steps(program)},
		protocol.Stage{Kind: protocol.ConcatStage, Tasks: 1})
	r, host := withHost(pool, task.Config{Store: b, Inputs: b, Dir: t.TempDir()})
	host.Residents = pool
	return b, r, host, m
}

func TestResidentCommandServesEquivalentJobs(t *testing.T) {
	b, r, _, m := residentJob(t, `n=0; while next; do n=$((n+1)); printf '\0\0\0\2O%d\0\0\0\1E' $n; done`)
	for _, step := range []struct{ env, want string }{{"A=1", "123"}, {"A=1", "456"}, {"A=2", "123"}, {"A=1", "789"}} {
		m.Env = []string{step.env}
		if got := b.read(t, runAll(t, r, m).Result); got != step.want {
			t.Errorf("with %s, the tasks were numbered %s, want %s", step.env, got, step.want)
		}
	}
}

func TestResidentWorkerCountsForEachJob(t *testing.T) {
	_, r, host, m := residentJob(t, `while next; do printf '\0\0\0\1E'; done`)
	group := lifetime.NewGroup()
	defer group.Wait()
	defer group.Stop()
	if host.Children.Usage = usage.NewRecorder(group); host.Children.Usage == nil {
		needs.NotRun(t, "this system has no /proc")
	}
	for _, name := range []string{"starts the worker", "reuses it"} {
		job := protocol.NewCID(protocol.CodecDagCBOR, []byte(name))
		_, err := r.Run(t.Context(), task.Work{Job: job, Manifest: m, Inputs: []protocol.Input{{CID: m.Stages[0].Splits}}})
		if _, measured := host.Children.Usage.History(job); err != nil || !measured {
			t.Errorf("the job that %s: measured %v, error %v", name, measured, err)
		}
	}
}

func TestResidentFailures(t *testing.T) {
	for _, c := range []struct {
		script, text string
		kind         protocol.FailKind
	}{
		{`next; printf '\0\0\0\4Fwhy'; next`, "why", protocol.FailExit},
		{`next; exit 3`, "exit status 3", protocol.FailExit},
		{`next; printf '\0\0\0\5Oab'`, "exited before", protocol.FailTrap},
		{`next; echo plain text; next`, "must consist of frames", protocol.FailRecord},
		{`next; printf '\0\0\0\5R\0\0\0\7'; next`, "input 7 of 1", protocol.FailRecord},
		{`next; printf '\0\0\1\0O'; next`, "more than its limit", protocol.FailOutput},
		{`next; next`, "time limit", protocol.FailTime},
	} {
		_, r, _, m := residentJob(t, c.script)
		if m.Limits.Output = 100; c.kind == protocol.FailTime {
			m.Limits.Timeout = 50 * time.Millisecond
		}
		_, err := r.Run(t.Context(), task.Work{Manifest: m, Inputs: []protocol.Input{{CID: m.Stages[0].Splits}}})
		var failed *task.Failed
		if !errors.As(err, &failed) || failed.Kind != c.kind || !strings.Contains(failed.Text, c.text) {
			t.Errorf("%s: got %v, want a failure of kind %s with %q", c.script, err, c.kind, c.text)
		}
	}
}
