package task

import (
	"context"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/jobslot"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// JobSlots returns the numbers of the commands that run on this node.
func (r *Runner) JobSlots() *jobslot.Table { return &r.jobSlots }

// withJobSlot adds the number of a job slot to the environment of a program that runs shell
// commands. The number stays in use until release is called.
//
// Only a job that uses {%} competes with other jobs for its numbers, and may have to wait for one.
func (t *running) withJobSlot(ctx context.Context, p *protocol.Program, env []string) (_ []string, release func(), err error) {
	if !p.Errands {
		return env, func() {}, nil
	}
	request := jobslot.Request{Group: t.w.Job.String()}
	if policy := t.w.Manifest.Policy; policy.JobSlots {
		request = jobslot.Request{Max: policy.AtOnce, Waiting: func() {
			fmt.Fprintf(t.stderrWriter(), "meshnode: waiting for a job slot: other commands on this node use {%%} up to %d\n", policy.AtOnce)
		}}
	}
	entry, release, err := t.r.jobSlots.Take(ctx, request)
	return append(slices.Clip(env), entry), release, err
}

// CommandBatch returns a program that runs shell commands with the setup of p outside a job, as a
// task would.
func CommandBatch(p subprocess.Program) command.Batch {
	setup, _ := command.SetupOf(p)
	setup.Linger = lingerEach
	return command.Batch{Setup: setup}
}
