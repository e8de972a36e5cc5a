package shipped

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// pathVar passes the executable's path to the shell, which then never parses it.
const pathVar = "MESHNODE_EXECUTABLE"

// command starts a worker. See inFD for its descriptors.
const command = `exec "$` + pathVar + `" 3<&0 4>&1 5>&2 </dev/null >&2`

// diagnosisSize is how much of a worker's log is searched for the reason of its exit.
const diagnosisSize = 64 << 10

// cannotStart begins the failure of a task whose node cannot run the executable.
const cannotStart = "the program cannot start on this node: "

// WhyUnavailable extracts the reason from the failure of a task whose node could not start the
// executable. It reports false for any other failure.
func WhyUnavailable(failure string) (reason string, ok bool) {
	_, reason, ok = strings.Cut(failure, cannotStart)
	return reason, ok
}

// process is the node's side of a worker. Only one call uses it at a time.
type process struct {
	in   *io.PipeWriter
	out  *bufio.Reader
	log  *logRouter
	kill context.CancelFunc

	greeted bool   // the worker has sent its hello
	buf     []byte // a frame's content
	encoded []byte

	exited chan struct{} // closed after report and err are set
	report subprocess.Report
	err    error
}

// startProcess starts a worker, and calls done when it has exited.
func startProcess(children *subprocess.Pool, e Executable, done func()) *process {
	stdin, in := io.Pipe()
	out, stdout := io.Pipe()
	ctx, kill := context.WithCancel(context.Background())
	p := &process{in: in, out: bufio.NewReader(out), log: newLogRouter(), kill: kill, buf: make([]byte, chunkSize), exited: make(chan struct{})}
	r := workerRun(e)
	r.In, r.Out, r.RawErr = closingReader{stdin}, stdout, p.log
	r.Ended = func() { _ = in.Close() }
	context.AfterFunc(ctx, func() { _, _ = in.Close(), stdout.Close() })
	go func() {
		defer done()
		defer kill()
		defer close(p.exited)
		release, err := e.Confine(&r)
		if err != nil {
			p.err = &subprocess.Error{Kind: protocol.FailHost, Text: err.Error()}
			return
		}
		defer release()
		if r.Sandbox != nil {
			r.Sandbox.Read = append(r.Sandbox.Read, e.Path)
		}
		p.report, p.err = children.Run(ctx, r)
	}()
	return p
}

// workerRun returns the run of a worker, without its streams.
func workerRun(e Executable) subprocess.Run {
	r := e.Run
	r.Program = subprocess.Program{Kind: protocol.Exec, Command: command}
	// The caller limits the time and the output of each call.
	r.Limits = subprocess.Limits{Memory: r.Limits.Memory, Elastic: r.Limits.Elastic, Log: diagnosisSize, Output: math.MaxInt64, Timeout: protocol.MaxLife}
	memory := r.Limits.Memory
	if r.Limits.Elastic {
		memory = 0
	}
	// By default, every worker's collector would use all cores. The extra one reads from the node.
	threads := fmt.Sprintf("GOMAXPROCS=%d", max(1, r.Slots)+1)
	r.Env = slices.Concat([]string{threads}, r.Env, []string{pathVar + "=" + e.Path, fmt.Sprintf("%s=%d", workerVar, memory)})
	return r
}

// closingReader is a pipe that is closed when the copy to the worker ends, so that a write to a dead
// worker fails instead of blocking.
type closingReader struct{ *io.PipeReader }

func (r closingReader) WriteTo(w io.Writer) (int64, error) {
	defer r.Close()
	return io.CopyBuffer(w, r.PipeReader, make([]byte, headerSize+chunkSize))
}

// errExited means that the connection to a worker has ended.
var errExited = errors.New("the worker exited")

func (p *process) send(f frame) error {
	p.encoded = f.appendTo(p.encoded[:0])
	if _, err := p.in.Write(p.encoded); err != nil {
		return errExited
	}
	return nil
}

// receive returns the next frame, whose content is valid until p.buf is used again.
func (p *process) receive() (frame, error) {
	f, err := readFrame(p.out, p.buf)
	if err != nil && !errors.Is(err, errProtocol) {
		err = errExited
	}
	return f, err
}

// startTimeout limits the time from an executable's start to its call of ServeIfWorker.
const startTimeout = 5 * time.Minute

// greet waits for the worker's hello.
func (p *process) greet() error {
	late := time.AfterFunc(startTimeout, p.kill)
	f, err := p.receive()
	switch {
	case !late.Stop():
		return unavailable(fmt.Sprintf("its initialization took more than %v", startTimeout))
	case err != nil:
		return err
	case f.kind != frameHello || string(f.content) != version:
		return unavailable("it was built with an incompatible release of meshnode")
	}
	p.greeted = true
	return nil
}

func unavailable(reason string) error {
	return &subprocess.Error{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: cannotStart + reason}
}

// explainExit waits for a worker whose connection has ended, and returns why it exited.
func (p *process) explainExit() error {
	_, _ = io.Copy(io.Discard, p.out) // unread output would block the run
	<-p.exited
	exit := &subprocess.Error{Kind: protocol.FailExit, Text: "the command ended with exit status 0"}
	if p.err != nil && !errors.As(p.err, &exit) {
		return p.err
	}
	failed := *exit
	failed.Text = strings.Replace(failed.Text, "the command", "the program", 1)
	crash, last := diagnose(string(p.report.Log))
	switch {
	case failed.Signal == int(syscall.SIGKILL) || failed.Signal == int(syscall.SIGTERM):
		failed.Kind = protocol.FailHost // a user or the kernel did that, so another run may succeed
	case failed.Kind != protocol.FailExit && failed.Kind != protocol.FailTrap:
	case !p.greeted && crash != "":
		return unavailable(crash)
	case !p.greeted && last != "":
		return unavailable(last)
	case !p.greeted:
		return unavailable(failed.Text)
	case crash != "":
		failed.Kind, failed.Code, failed.Text = protocol.FailTrap, 0, "the program crashed: "+crash
	default:
		failed.Text += " before its function returned"
	}
	return &failed
}

// diagnose returns the line of a log in which the Go runtime reports a crash, if there is one, and
// the log's last line.
func diagnose(log string) (crash, last string) {
	for line := range strings.Lines(strings.ReplaceAll(log, endOfLog, "\n")) {
		if line = strings.TrimSpace(line); line != "" {
			last = line
		}
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			crash = line
		}
	}
	return crash, last
}
