package subprocess

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/exec/jobslot"
	"github.com/meshnode/meshnode/internal/exec/redact"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// seqVar holds a command's sequence number, as in GNU parallel.
const seqVar = "PARALLEL_SEQ"

// signalStatus plus the number of a signal is a shell's status for a child that the signal killed.
const signalStatus = 128

// runBatch runs the commands in a task's input one at a time, each in a directory that has only its files.
func (s *server) runBatch(t *childTask) taskResult {
	// The shell's parent-death signal is tied to this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	in := s.batch
	if len(t.spec.Batch) > 0 {
		in.Reset(bytes.NewReader(t.spec.Batch))
	} else {
		in.Reset(&input{s: s, t: t})
		s.emit(frameStarted, nil)
	}
	w := shellcmd.NewReportWriter(s.stdout)
	var all taskResult
	for {
		if isClosed(t.stop) {
			return taskResult{Kind: protocol.FailHost, Text: errStopped.Error(), Peak: all.Peak, Retire: all.Retire}
		}
		e, err := shellcmd.Read(in)
		if err == io.EOF { // Read does not wrap it
			return all
		}
		if err != nil {
			return failed(protocol.FailLoad, "%v", err)
		}
		r := s.runBatchCommand(t, e, in, w)
		all.CPU += r.CPU
		all.Peak, all.Retire, all.FailedCommands = max(all.Peak, r.Peak), all.Retire || r.Retire, all.FailedCommands+r.FailedCommands
		all.OverMemory = all.OverMemory || r.OverMemory
		if r.Kind != "" {
			r.Peak, r.Retire = all.Peak, all.Retire
			return r
		}
	}
}

// runBatchCommand runs one command, whose files and input it reads from in, and writes its report. The
// result is a failure only if this machine is at fault; a failed command is part of the report.
func (s *server) runBatchCommand(t *childTask, e *shellcmd.Command, in *bufio.Reader, w *shellcmd.ReportWriter) taskResult {
	clean := false
	defer func() { s.releaseTaskDir(&t.spec, clean) }()
	root, slot, isScript := t.spec.Folder, jobslot.Number(t.spec.Env), t.spec.ScriptDir != ""
	e = e.WithSlot(slot)
	end := shellcmd.Outcome{Seq: e.Seq, Slot: slot, Command: shellcmd.Abbreviate(e.Command)}
	if err := s.prepareCommand(t, e, in, &end); err != nil {
		return failed(protocol.FailHost, "filling the task's directory: %v", err)
	}
	dir := workDir(e, root)
	if filepath.IsAbs(e.Dir) { // a directory of the node, where the command's changes persist
		root = dir
	}
	end.Started = time.Now()
	log := &shellcmd.Transcript{W: s.stderr, Command: e.Command}
	var r taskResult
	var terminated time.Time
	why := s.cannotRun(t, e, dir)
	files, err := s.openLogFiles(e)
	if err != nil {
		files, why = &logFiles{}, "cannot create its output file: "+strings.ToValidUTF8(err.Error(), "?")
	}
	if why != "" {
		end.Exit, end.Reason = 1, why
		if _, err := io.CopyN(io.Discard, in, e.Input); err != nil {
			r = failed(protocol.FailHost, "reading the input: %v", err)
		}
	} else {
		r, terminated = s.runShell(t, e, dir, in, w, log, files, &end)
	}
	if err := files.close(); err != nil && r.Kind == "" {
		return failed(protocol.FailHost, "writing the command's output file: %v", err)
	}
	if r.Kind != "" {
		return r
	}
	var returned map[string]bool
	if !isClosed(t.stop) { // otherwise the parent discards the report
		if err := s.asCommand(t, func() (err error) {
			returned, err = returnFiles(e, root, &s.dir.Dir, w, &end)
			return err
		}); err != nil {
			return failed(protocol.FailHost, "reading the files to return: %v", err)
		}
	}
	if isScript {
		s.endScript(t, &end, terminated)
	}
	if clean = !r.Retire; root == t.spec.Folder && !isClosed(t.stop) {
		s.noteEffects(t, e, returned, &end)
	}
	redactNames(&end, t.spec.Redact)
	if end.Failed() {
		r.FailedCommands = 1
	}
	if len(t.spec.Batch) > 0 && in.Buffered() == 0 { // it fits into the buffer, so this is the last command
		w = shellcmd.NewReportWriter(stream.Sink(func(b []byte) error { return s.Queue(frameOutput, b) })) // the result follows
	}
	if !isClosed(t.stop) { // otherwise the node says why it stopped the command
		log.End(&end)
	}
	if w.End(&end) != nil {
		s.shutdown()
	}
	return r
}

// prepareCommand fills the directory of a command.
func (s *server) prepareCommand(t *childTask, e *shellcmd.Command, in io.Reader, end *shellcmd.Outcome) error {
	if err := s.openTaskDir(&t.spec, e, in); err != nil {
		return err
	}
	if t.spec.ScriptDir == "" {
		return s.dir.Seal()
	}
	start, err := s.startScript(&t.spec, e, end)
	if err == nil {
		err = s.dir.Seal()
	}
	if err == nil {
		for chunk := range slices.Chunk([]byte(strings.Join(s.dir.Inputs(), "\x00")), chunkSize) {
			s.emit(frameInputs, chunk)
		}
		s.emit(frameScript, encodeEvent(start))
	}
	return err
}

// cannotRun returns the reason why a command cannot run on this machine, or "".
func (s *server) cannotRun(t *childTask, e *shellcmd.Command, dir string) (why string) {
	check := func() error {
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			why = fmt.Sprintf("the directory %s does not exist on this node", dir)
		} else if _, err := findShell(e.Shell); err != nil {
			why = fmt.Sprintf("the shell %s is not installed on this node", e.Shell)
		}
		return nil
	}
	if t.spec.Sandbox == nil || !filepath.IsAbs(e.Dir) && e.Shell == "" {
		_ = check()
	} else if s.asCommand(t, check) == nil && why != "" { // starting the command reports an error
		why += ", or is outside its sandbox"
	}
	return why
}

// runShell runs a command and records in end how it exited. For the time, see command.terminated.
func (s *server) runShell(t *childTask, e *shellcmd.Command, dir string, in io.Reader, w *shellcmd.ReportWriter,
	log io.Writer, files *logFiles, end *shellcmd.Outcome) (taskResult, time.Time) {
	var printed atomic.Int64
	var over sync.Once
	full := make(chan struct{})
	write := func(to io.Writer) stream.Sink {
		return func(b []byte) error {
			if e.Limit > 0 && printed.Add(int64(len(b))) > e.Limit {
				over.Do(func() { close(full) })
				return nil
			}
			_, err := to.Write(b)
			return err
		}
	}
	stdout := w.Stdout()
	if len(e.Tag) > 0 {
		stdout = &shellcmd.Tagged{W: stdout, Tag: string(e.Tag)}
	}
	if t.spec.ScriptDir != "" { // a script's output is a log, which is also shown live
		outLines, errLines := &lineWriter{w: log}, &lineWriter{w: log}
		defer outLines.flush()
		defer errLines.flush()
		logged := redact.NewWriter(io.MultiWriter(stdout, files[0].beside(outLines)), t.spec.Redact)
		defer logged.Flush()
		stdout, log = logged, files[1].beside(errLines)
	}
	stderr := redact.NewWriter(io.MultiWriter(w.Stderr(), log), t.spec.Redact)
	defer stderr.Flush()
	var feed func(*command)
	if e.Input > 0 {
		feed = func(c *command) {
			stdin := io.LimitReader(in, e.Input)
			_, _ = io.Copy(c.in, stdin) // the command may close its input early
			c.in.Close()
			_, _ = io.Copy(io.Discard, stdin) // the next command follows in the stream
		}
	}
	c, err := s.startCommand(t, shell{
		name: e.Shell, text: e.Command, dir: dir, limit: e.Timeout, full: full, linger: t.spec.Linger,
		mayBeDirect: true, grace: cmp.Or(e.Grace, defaultGrace),
		env: batchEnv(t.spec, e), input: feed, outputs: [2]io.Writer{write(stdout), write(stderr)},
	})
	if err != nil {
		return failed(protocol.FailHost, "starting sh: %v", err), time.Time{}
	}
	state, clean, err := s.finish(c)
	end.Duration = time.Since(end.Started)
	if err != nil {
		return failed(protocol.FailHost, "waiting for sh: %v", err), time.Time{}
	}
	status, _ := state.Sys().(syscall.WaitStatus)
	switch {
	case c.killed.Kind == protocol.FailTime:
		end.Exit, end.Signal, end.Reason = -1, int(syscall.SIGTERM), c.killed.Text
	case c.killed.Kind != "":
		end.Exit, end.Signal, end.Reason = -1, int(syscall.SIGKILL), c.killed.Text
	case isClosed(full): // even if it exited before it could be killed
		end.Exit, end.Signal, end.Reason = -1, int(syscall.SIGKILL), "it printed more than its limit of "+formatBytes(e.Limit)
	case status.Signaled() && c.direct && !isClosed(t.stop):
		end.Exit = signalStatus + int(status.Signal())
		fmt.Fprint(c.outputs[1], signalMessage(status))
	case status.Signaled():
		end.Signal = int(status.Signal())
	default:
		end.Exit = status.ExitStatus()
	}
	return taskResult{Peak: c.peak, CPU: state.UserTime() + state.SystemTime(), Retire: !clean, OverMemory: c.killed.Kind == protocol.FailMemory}, c.terminated
}
