package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/feature/doctor/checkup"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// Restarted is the outcome of Restart.
type Restarted struct {
	api.Restart
	// Lost lists the scripts that were to be kept, and were not.
	Lost []api.LocalWork `json:"lost"`
	// Failure says why the new program could not start, if the previous one has returned.
	Failure string `json:"failure,omitempty"`

	Before Process `json:"-"`
}

// Restart makes the node of home execute this program, and waits until it is ready again. It does nothing if the
// result has not begun.
func Restart(ctx context.Context, home config.Home, c *localapi.Client, now bool) (r Restarted, err error) {
	r.Lost = []api.LocalWork{}
	dir, err := home.Path()
	if err != nil {
		return r, err
	}
	program, err := os.Executable()
	if err != nil {
		return r, fmt.Errorf("finding this program: %w", err)
	}
	p, err := Running(dir)
	if p == nil {
		return r, whyNoProcess(home, dir, err)
	}
	if p.PID <= 0 {
		return r, elsewhereError(dir, p)
	}
	r.Before = *p

	r.Restart, err = route.Restart.Call(ctx, c, api.RestartOptions{Program: program, Now: now})
	if errors.Is(err, api.ErrInput) {
		return r, cause.WithHint(err, "nothing has changed; repeat the command once that is resolved")
	}
	if err != nil || !r.Began {
		return r, err
	}

	after, err := awaitAdoption(ctx, dir, p)
	if ctx.Err() != nil {
		return r, cause.WithHint(context.Cause(ctx), "the node is still restarting")
	} else if err != nil {
		return r, cause.WithHint(err, "its scripts start again from their checkpoints; see what is wrong with: "+home.Command()+" doctor")
	}
	r.Version = after.Restart.Version
	r.Kept = after.Restart.Kept
	r.Lost = after.Restart.Ended
	r.Failure = after.RestartFailure
	return r, nil
}

// awaitAdoption waits until the process that was before has adopted its scripts in a new program, or again in
// its previous one.
func awaitAdoption(ctx context.Context, dir string, before *Process) (*Process, error) {
	began := time.Now()
	for localapi.IsAlive(before.PID) {
		p, _ := Running(dir) // it holds no lock for a moment
		isSuccessor := p != nil && p.PID == before.PID && !p.Started.Equal(before.Started)
		if isSuccessor && p.Restart != nil {
			return p, nil
		}
		if time.Since(began) > DefaultStartTimeout {
			return nil, fmt.Errorf("the node was not ready within %v", DefaultStartTimeout)
		}
		if !lifetime.Sleep(ctx, exitPoll) {
			return nil, context.Cause(ctx)
		}
	}

	if last := checkup.LoadLastError(dir); last != nil && last.At.After(before.Started) {
		return nil, errors.New("the node has exited instead of restarting: " + last.Text)
	}
	return nil, errors.New("the node has exited instead of restarting")
}

// DescribeWork returns a line for each job, pool or process. With why, it adds what keeps that from outlasting a restart.
func DescribeWork(work []api.LocalWork, why bool) (lines []string) {
	work = slices.Clone(work)
	for len(work) > 0 {
		first, count := work[0], len(work)
		work = slices.DeleteFunc(work, func(w api.LocalWork) bool { return w.Job == first.Job && w.Name == first.Name && w.Why == first.Why })
		count -= len(work)

		line := termtext.Printable(cmp.Or(first.Name, "unnamed"))
		if first.Job.Defined() {
			line = fmt.Sprintf("%s of %s (job %s)", quantity.Count(count, "task"), line, first.Job)
		}
		if !first.Since.IsZero() {
			line += ", running for " + render.Duration(time.Since(first.Since).Round(time.Second))
		}
		if why {
			line += ": " + termtext.Printable(first.Why)
		}
		lines = append(lines, line)
	}
	return lines
}
