package drawn

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/play"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// Each story is played by a child process, which runs the same test. The working directory and the variables of a
// user belong to a process. And if a story makes the product panic or hang, that is a failure like any other, which can
// be shrunk.
//
// Code that waits for the network while another goroutine waits for its mutex or sync.Once stops virtual
// time. Such a story ends as a crash.

// childVariable names the directory through which a child gets its story, and returns its report and its log.
const childVariable = "MESHNODE_TEST_DRAWN"

const storyFile, reportFile, logFile = "story", "report", "log"

// childTimeouts bound the real time of one story, on a busy machine.
var childTimeouts = map[story.Driver]time.Duration{story.InMesh: 3 * time.Minute, story.InProject: 15 * time.Minute}

// maxCrashText bounds what a failure quotes of a child's output.
const maxCrashText = 4 << 10

// cleanupTime is what a test keeps of its timeout in order to kill its children and to remove their directories.
const cleanupTime = 5 * time.Second

// untilStopped returns a context that ends with an interrupt, or just before the test's timeout. Neither would reach the
// children, which have process groups of their own.
func untilStopped(t *testing.T) context.Context {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second interrupt ends the process
	if deadline, ok := t.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-cleanupTime))
		t.Cleanup(cancel)
	}
	return ctx
}

// serveChild plays the story of a child.
func (s Suite) serveChild(t *testing.T, dir string) {
	text, err := os.ReadFile(filepath.Join(dir, storyFile))
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := story.Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(filepath.Join(dir, logFile))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()

	var report play.Report
	s.Start(t, parsed, func(d play.Driver) { report = play.Play(d, parsed, log) })
	encoded, _ := json.Marshal(report) // it has only strings
	if err := os.WriteFile(filepath.Join(dir, reportFile), encoded, 0o600); err != nil {
		t.Fatal(err)
	}
}

// played is a story that a child has played.
type played struct {
	play.Report
	log string
}

// playInChild plays a story in a new process. The report is empty if the test was stopped.
func (r *runner) playInChild(s story.Story) (p played) {
	dir, err := os.MkdirTemp("", "drawn-")
	if err != nil {
		return crashed(err, nil)
	}
	defer func() { _ = filetree.RemoveAll(dir) }() // it is only a temporary directory

	output, err := r.runChild(dir, s)
	if r.ctx.Err() != nil {
		return played{}
	}
	if err == nil {
		encoded, _ := os.ReadFile(filepath.Join(dir, reportFile)) // decoding fails then
		err = json.Unmarshal(encoded, &p.Report)
	}
	if err != nil {
		p = crashed(err, output)
	}
	log, _ := os.ReadFile(filepath.Join(dir, logFile)) // a child that has crashed early has none
	p.log = string(log) + string(output)
	return p
}

func (r *runner) runChild(dir string, s story.Story) (output []byte, err error) {
	if err := os.WriteFile(filepath.Join(dir, storyFile), []byte(s.String()), 0o600); err != nil {
		return nil, err
	}
	if err := os.Chmod(dir, 0o755); err != nil { // nodes may run as another user
		return nil, err
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}

	// The child's own timeout prints its goroutines.
	timeout := childTimeouts[r.Driver]
	ctx, cancel := context.WithTimeout(r.ctx, timeout+time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "-test.run=^"+r.t.Name()+"$", "-test.timeout="+timeout.String())
	cmd.Env = slices.Concat(os.Environ(), r.env, []string{childVariable + "=" + dir, "TMPDIR=" + dir})
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second

	output, err = cmd.CombinedOutput()
	if err != nil && cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // its nodes, if it has left any
	}
	return output, err
}

func crashed(err error, output []byte) (p played) {
	detail := fmt.Sprintf("%v: %s", err, output[:min(len(output), maxCrashText)])
	p.Failures = []model.Failure{{Rule: model.Crash, Detail: detail}}
	return p
}
