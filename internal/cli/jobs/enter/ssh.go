package enter

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// StatusFailure is the exit status of a session whose command has none, as in OpenSSH.
const StatusFailure = 255

// SSH runs a session in a script, once that runs. A remote exit status other than 0 is that of the error.
func SSH(ctx context.Context, c *localapi.Client, ref api.TaskRef, r Request) error {
	note := Notes(r.Stderr)
	task, err := findScript(ctx, c, ref, "--task", note)
	if err != nil {
		return err
	}
	session, err := Open(ctx, c, task, r)
	if err != nil {
		return err
	}
	status, err := session.Run(ctx)
	isJobsShell := task.Shell && r.Command == ""
	if isJobsShell && errors.Is(err, ErrLost) {
		if ended := WhyEnded(ctx, c, task); ended != nil {
			return ended
		}
	}
	switch {
	case err != nil && isJobsShell:
		return Kept(err, task.Job)
	case err != nil:
		return err
	case isJobsShell && status == StatusFailure: // another visitor may have taken it over
		return Kept(errors.New("the session has ended"), task.Job)
	case isJobsShell:
		note(fmt.Sprintf("the shell has ended; fetch the files that it returns with: meshnode job result %s --files DIR", task.Job))
	}
	if status != 0 {
		return clierr.WithStatus(clierr.Printed(fmt.Errorf("exit status %d", status)), status)
	}
	return nil
}

// Failure gives an error the exit status 255, unless it has one of its own or is a signal.
func Failure(err error) error {
	if err == nil || errors.As(err, new(*clierr.StatusError)) || errors.As(err, new(*clierr.SignalError)) {
		return err
	}
	return clierr.WithStatus(err, StatusFailure)
}

// Kept tells the user how to return to a job's shell after a session has ended with err.
func Kept(err error, job protocol.CID) error {
	return cause.WithHint(Failure(err), fmt.Sprintf("a shell that still runs is kept for %[1]d minutes; enter it again with: meshnode ssh %[2]s\n"+
		"once it has ended, fetch its files with: meshnode job result %[2]s --files DIR", int(shellcmd.KeptFor.Minutes()), job))
}
