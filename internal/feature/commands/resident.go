package commands

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/redact"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/commands/resident"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// errNoResidents is returned if the node has no pool for resident workers.
var errNoResidents = errors.New("this node runs no resident workers")

// runResident runs the task in a worker of a resident command. It writes the log directly.
func (c *commandLaunch) runResident(ctx context.Context) error {
	if c.host.Residents == nil {
		return errNoResidents
	}
	work, end := c.residentTask(ctx)
	defer end()
	key, start := c.residentWorker(c.Program, c.JobEnv())
	return c.OrUnavailable(resident.Run(ctx, c.host.Residents, key, start, work))
}

// residentTask describes the task to a worker. The caller must call end after running it.
func (c *commandLaunch) residentTask(ctx context.Context) (work *resident.Task, end func()) {
	m := c.manifest
	side := func(i int) io.Reader { return c.ReadSideInput(ctx, i) }
	inputs := slices.Clone(c.Streams)
	for i := range c.SideInputs() {
		inputs = append(inputs, side(i))
	}

	logs := c.Log()
	if c.Work.LiveLog != nil {
		logs = io.MultiWriter(logs, c.Work.LiveLog)
	}
	log := redact.NewWriter(logs, c.Secrets())
	watch := c.host.Children.Watch(c.Launch)
	work = &resident.Task{
		Index: c.Work.Task.Index, Tasks: c.Stage.Tasks, Beside: c.SideInputs(), Record: m.Record,
		Env:    c.Env()[len(c.JobEnv()):],
		Inputs: inputs, Reopen: side, Out: c.Out, Log: io.MultiWriter(c.Reports(), log),
		MaxOutput: m.Limits.Output, Timeout: m.Limits.Timeout, Hosted: watch.Begin,
		MayKeep: subprocess.CanSuspend && !m.Secrets.HasCredentials(), // a secret must not outlast its job by much
	}
	return work, func() {
		watch.End()
		_ = log.Flush() // none of its writers fails
		c.RecordMemory(work.PeakMemory)
	}
}

// residentWorker returns how to start a worker for the task, and the key of the workers that are
// equivalent to that one. They may belong to other jobs of the same submitter. A sandbox lets the
// worker read the given paths, which env must name.
func (c *commandLaunch) residentWorker(p *protocol.Program, env []string, readable ...string) (key string, start subprocess.Runner) {
	m, h := c.manifest, c.host
	owner, grant, get := c.owner, c.Work.Grant, c.Blocks // the worker outlives the task, so it must not keep c
	env = c.withNode(env)
	if h.Tenants.Confines() {
		c.MarkPersonal()
	}
	limits := protocol.Limits{Memory: m.Limits.Memory, Elastic: m.Limits.Elastic, Log: 1, Output: math.MaxInt64, Timeout: protocol.MaxLife}
	mounts := c.mounts()
	if len(grant.GPUs) == 0 && len(mounts.List) == 0 { // an idle worker must keep neither a GPU's memory nor open files and locks
		key = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(protocol.Encode(p), "%q %v %v %v %d", env, owner, limits, grant, m.Require.Cores)))
	}

	return key, func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		files, release, err := h.Children.Files(ctx, get, p.Files)
		if err != nil {
			return subprocess.Report{}, err
		}
		defer release()

		setup := command.Setup{Files: command.Files{Shipped: files}, Slots: m.Require.Cores, Mounts: mounts}
		r.Program = command.Single{Setup: setup, Text: p.Command}
		r.Limits = limits
		r.Env = env
		return h.Tenants.Guard(h.Residents.Run, owner, readable...)(ctx, h.confine(r, grant))
	}
}
