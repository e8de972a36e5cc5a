package submit

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/frontend/notice"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// ConfirmSize asks the user on a terminal about a project.LargeError, and returns nil if the user agrees. It returns
// any other error unchanged.
func ConfirmSize(ctx context.Context, err error, stdin io.Reader, stderr io.Writer) error {
	large, ok := errors.AsType[*project.LargeError](err)
	if !ok {
		return err
	}
	refusal := cause.WithHint(err, "add --allow-large to send it, or list what the job does not need in "+project.IgnoreFile)
	if !render.Confirm(ctx, stdin, stderr, large.Error()+"; send it?") {
		return cmp.Or(context.Cause(ctx), refusal)
	}
	return nil
}

// EndReport adds to the error of a report on a job what that job was sent without, if it has failures. The caller has
// yet to print the error.
func EndReport(ctx context.Context, c *localapi.Client, job protocol.CID, err error, stderr io.Writer) error {
	if ctx.Err() != nil || advice.IsDisconnected(err) || errors.Is(err, api.ErrUnknownJob) {
		return err
	}
	st, _ := c.JobStatus(ctx, job) // the report is valid without it
	left := overview.LeftOutOfFailed(st)
	if err == nil {
		notice.PrintLeftOut(stderr, left)
	}
	return advice.WithLeftOut(err, left)
}
