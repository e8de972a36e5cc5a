package commands

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/feature/commands/jobslot"
)

// withJobSlot adds the number of a job slot to the environment of a program that runs shell
// commands. The number stays in use until release is called.
//
// Only a job that uses {%} competes with other jobs for its numbers, and may have to wait for one.
func (c *commandLaunch) withJobSlot(ctx context.Context, env []string) (_ []string, release func(), err error) {
	if !c.Program.Errands {
		return env, func() {}, nil
	}
	request := jobslot.Request{Group: c.Work.Job.String()}
	if policy := c.manifest.Policy; policy.JobSlots {
		request = jobslot.Request{Max: policy.AtOnce, Waiting: func() {
			fmt.Fprintf(cmp.Or(c.Work.LiveLog, io.Discard), "meshnode: waiting for a job slot: other commands on this node use {%%} up to %d\n", policy.AtOnce)
		}}
	}
	if earlier := c.Work.Handover.Inherited(); earlier != nil {
		request.Min = earlier.JobSlot
	}
	entry, release, err := c.host.jobSlots.Take(ctx, request)
	if run := c.Work.Handover; run != nil {
		run.Next.JobSlot = jobslot.Number([]string{entry})
	}
	return append(slices.Clip(env), entry), release, err
}
