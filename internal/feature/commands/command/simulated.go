package command

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// SimulatedShell takes the place of sh. It returns a command's exit status, and must return when ctx is done, which
// stands for SIGTERM. [SimulatedProcessOf] tells it the command's directory and variables.
type SimulatedShell func(ctx context.Context, command string, stdout io.Writer) (status int)

// SimulatedProcess is what a real process would get from the system.
type SimulatedProcess struct {
	Dir     string
	Env     []string // see LookupEnv
	Stdin   []byte
	Stderr  io.Writer
	HasPort bool // its job has one, and the simulator listens there
}

type simulatedProcessKey struct{}

// SimulatedProcessOf returns the process of the command for which a SimulatedShell got ctx.
func SimulatedProcessOf(ctx context.Context) SimulatedProcess {
	p, _ := ctx.Value(simulatedProcessKey{}).(SimulatedProcess)
	return p
}

// Simulator runs the commands of a [Batch] in this process, for tests in virtual time, which cannot wait for a child.
// Their files, checkpoints and reports take the usual path. They have no limits and no sandbox,
// and the port of a replica accepts connections for as long as its command runs.
type Simulator struct {
	Shell SimulatedShell
	Dir   string // holds the commands' directories; an absolute path on the node's file system
}

// Run is like subprocess.Pool.Run. It fails for any program but a Batch.
func (s Simulator) Run(ctx context.Context, r subprocess.Run) (report subprocess.Report, err error) {
	batch, ok := r.Program.(Batch)
	if !ok {
		return report, subprocess.Errorf(protocol.FailLoad, "a simulated shell runs only scripts and the commands of meshnode each")
	}
	if len(batch.Inline) > 0 {
		r.In = bytes.NewReader(batch.Inline)
		batch.Inline = nil
	}
	plan, err := batch.Plan()
	if err != nil {
		return report, err
	}
	own, err := os.MkdirTemp(s.Dir, "simulated-")
	if err != nil {
		return report, subprocess.Errorf(protocol.FailHost, "creating the task's directory: %v", err)
	}
	defer func() { _ = filetree.RemoveAll(own) }() // the node tries again when it starts

	return subprocess.RunInProcess(ctx, r, plan, filepath.Join(own, "task"), func(from *subprocess.Task) subprocess.Result {
		t := &task{Task: from, spec: plan.Spec.(spec)}
		t.Setup = &t.Batch.Setup
		h := &handler{simulated: s.Shell}
		return h.runCommands(t, bufio.NewReader(r.In))
	})
}

// simulate is like startCommand and finish together, and records in end how the command exited.
func (h *handler) simulate(t *task, what shell, stdin []byte, end *shellcmd.Outcome) (terminated termination) {
	process := SimulatedProcess{Dir: what.dir, Env: what.env, Stdin: stdin, Stderr: what.outputs[1]}
	process.HasPort = t.Access != nil && t.Access.Port != 0
	ctx, terminate := context.WithCancel(context.WithValue(context.Background(), simulatedProcessKey{}, process))
	defer terminate()

	exited := make(chan struct{})
	go func() {
		defer close(exited)
		end.Exit = h.simulated(ctx, what.text, what.outputs[0])
	}()
	if t.Access != nil {
		t.Access.AnnounceSimulated(exited)
	}

	select {
	case <-exited:
	case <-t.Stopping():
		if t.isScript() {
			t.Notify(event{Kind: eventEnding, Terminated: true, Grace: what.grace}.encode())
		}
		terminated.at = filetree.Now()
		terminate()
		<-exited
		end.Exit = 0
		end.Signal = int(syscall.SIGTERM)
	}

	end.Duration = time.Since(end.Started)
	if t.isScript() {
		t.Notify(event{Kind: eventEnding}.encode())
	}
	return terminated
}
