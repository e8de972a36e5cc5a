package task

import (
	"context"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/spill"
	"github.com/meshnode/meshnode/protocol"
)

// A Launcher runs the programs of one kind. It returns the program's log, unless it has written that to Launch.Log.
// A failure of the program is a *program.Error or a *Failed, and any other error counts against the node.
type Launcher func(context.Context, *Launch) (log []byte, err error)

// A Hook surrounds the runs of tasks that a node's worker starts. It calls next, unless it runs the task in another
// way. It passes values to a Launcher in the context.
type Hook func(ctx context.Context, w Work, next RunFunc) (Output, error)

// A RunFunc runs a task, as Runner.Run does.
type RunFunc func(context.Context, Work) (Output, error)

// Launch is one start of a program, and a Launcher's view of the task. The steps of a stage may start at the same time.
type Launch struct {
	Work    *Work
	Stage   *protocol.Stage
	Program *protocol.Program
	Streams []io.Reader // there is one, unless the program reads several side by side
	Out     io.Writer
	Blocks  *Tracker // reads the program's content

	t    *running
	from seedInputs
}

// Seed returns a seed that depends only on the program and its input.
func (l *Launch) Seed() [32]byte { return seed(l.Program, l.from) }

// JobEnv returns the variables that all tasks of the job share.
func (l *Launch) JobEnv() []string { return l.t.jobEnv() }

// Env returns JobEnv, followed by the variables that identify the task.
func (l *Launch) Env() []string { return l.t.env() }

// Secrets returns the values that no log may show.
func (l *Launch) Secrets() []string { return l.t.secrets.Redacted() }

// Log returns the writer of the task's stored log. It never fails.
func (l *Launch) Log() io.Writer { return l.t.log }

// Note adds a line from the worker to the task's log and to its live streams.
func (l *Launch) Note(text string) { l.t.note(text) }

// Reports returns a writer that finds counters and other reports in the program's standard error, secrets included.
func (l *Launch) Reports() io.Writer { return l.t.counters.writer(l.Secrets()...) }

// OrUnavailable returns a host failure if the program has reported that the node cannot run it, and otherwise err.
func (l *Launch) OrUnavailable(err error) error { return l.t.orUnavailable(err) }

// Spill returns a buffer that overflows to the disk.
func (l *Launch) Spill() *spill.Buffer { return spill.New(l.t.r.scratch, l.t.sortMemory()) }

// IsStreaming reports whether the program runs with Hadoop Streaming semantics.
func (l *Launch) IsStreaming() bool { return l.t.isStreaming(l.Program) }

// HasEnvironment reports whether the task's commands run in an environment that their submitter can write.
func (l *Launch) HasEnvironment() bool { return l.t.hasEnvironment() }

// SideInputs returns the number of the stage's side inputs.
func (l *Launch) SideInputs() int { return len(l.t.inputs.sideInputs) }

// ReadSideInput returns the concatenated results of side input i.
func (l *Launch) ReadSideInput(ctx context.Context, i int) io.Reader {
	return l.t.inputs.files(ctx, l.Stage.Beside[i], l.t.inputs.sideInputs[i])
}

// SideFiles stores each side input as one file, which has the name of its stage.
func (l *Launch) SideFiles(ctx context.Context) (files []protocol.File, err error) {
	files = make([]protocol.File, l.SideInputs())
	for i, list := range l.t.inputs.sideInputs {
		files[i].Name = l.Work.Manifest.Stages[l.Stage.Beside[i]].Name
		if files[i].CID, _, err = l.t.join(ctx, list); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// MarkPersonal sets Output.Personal.
func (l *Launch) MarkPersonal() { l.t.personal.Store(true) }

// RecordMemory records the most bytes that a process of the program has used.
func (l *Launch) RecordMemory(peak int64) { l.t.peak.Store(max(l.t.peak.Load(), peak)) }

// Summary describes the end of a program's process.
type Summary struct {
	CPUTime time.Duration
	// Commands counts the shell commands whose whole reports are in the output, and FailedCommands those that failed.
	Commands, FailedCommands int
	FailedStatus             int    // the exit status of a failed command
	Reason                   string // why that command has failed, if the status does not say
}

// Record adds a summary to the task's outcome.
func (l *Launch) Record(s Summary) {
	t := l.t
	t.cpu.Add(int64(s.CPUTime))
	t.failedItems.Add(int64(s.FailedCommands))
	t.status.Store(int64(s.FailedStatus))
	if s.Reason != "" {
		t.reason.Store(&s.Reason)
	}
	if t.w.Manifest.Traits().Scripts {
		t.reported = s.Commands > 0
	}
}
