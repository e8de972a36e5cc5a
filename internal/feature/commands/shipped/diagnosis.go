package shipped

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// cannotStart begins the failure of a task whose node cannot run the executable.
const cannotStart = "the program cannot start on this node: "

// maxLine limits a line that a Diagnosis keeps. It exceeds the length of a failure's message plus
// that of a secret, so that no secret is cut before the message is redacted.
const maxLine = 2 * protocol.MaxSecret

// WhyUnavailable returns the reason why a run's node could not start the executable. It reports false
// for any other run. Nodes of earlier releases say so only in the text of the failure.
func WhyUnavailable(run api.LogEntry) (reason string, ok bool) {
	_, reason, worded := strings.Cut(run.Failed, cannotStart)
	return cmp.Or(reason, run.Failed), run.Unavailable || worded
}

// Diagnosis reads a task's log to explain why its worker exited.
type Diagnosis struct {
	stream.Lines
	last  string // the last line that is not empty
	crash string // the line in which the Go runtime reported a crash
}

// NewDiagnosis returns a Diagnosis that has read nothing.
func NewDiagnosis() *Diagnosis {
	d := &Diagnosis{}
	d.Lines = stream.Lines{Limit: maxLine, Each: d.read}
	return d
}

func (d *Diagnosis) read(text []byte) {
	line := string(bytes.TrimSpace(text))
	d.last = cmp.Or(line, d.last)
	if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
		d.crash = line
	}
}

// Explain returns the failure of a task, given the error of resident.Run. An executable that
// exits before it has begun a task makes its node unavailable for the job.
func (d *Diagnosis) Explain(err error, begun bool) error {
	exit, ok := errors.AsType[*subprocess.Error](err)
	if !ok || exit.Reported {
		return err
	}
	if exit.Kind != protocol.FailExit && exit.Kind != protocol.FailTrap {
		return err
	}
	fmt.Fprintln(d) // ends the last line
	failed := *exit
	failed.Text = strings.Replace(failed.Text, "the command ", "the program ", 1)
	switch {
	case failed.Signal == int(syscall.SIGKILL) || failed.Signal == int(syscall.SIGTERM):
		failed.Kind = protocol.FailHost // a user or the kernel did that, so another run may succeed
	case !begun:
		// A dynamic loader names the executable, whose path in the cache means nothing to the user.
		why := cmp.Or(d.crash, d.last, failed.Text)
		if path, rest, found := strings.Cut(why, ": "); found && strings.HasPrefix(path, "/") {
			why = rest
		}
		return &subprocess.Error{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: cannotStart + why}
	case d.crash != "":
		return &subprocess.Error{Kind: protocol.FailTrap, Text: "the program crashed: " + d.crash}
	}
	return &failed
}
