package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/input"
	"github.com/meshnode/meshnode/internal/cli/submit"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// submission holds the flags that run, sort, join and streaming share.
type submission struct {
	submit.Request
	split, memory, log, output flagvalue.Size
	policy                     policyOptions
}

// limitFlags adds the flags that limit a job's tasks.
func (o *submission) limitFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.Var(&o.split, "split", "maximum input of one map task, such as 64MiB (default: 8MiB to 32MiB, by input size and slots)")
	f.Var((*flagvalue.Duration)(&o.Spec.Timeout), "timeout", "time limit of one task (default 1h)")
	f.Var(&o.memory, "memory", "memory limit of one task (default: what its node has)")
	f.Var(&o.log, "log-limit", "log size kept for one task (default 1MiB)")
	f.Var(&o.output, "output-limit", "output limit of one task (default 4GiB)")
	f.IntVar(&o.Spec.Copies, "copies", 0, "number of nodes that store the job and its result (default 3)")
}

// endFlags adds --name, --detach, --safe and --json.
func (o *submission) endFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.Spec.Name, "name", "", "name of the job")
	f.BoolVar(&o.Detach, "detach", false, "print the job's ID and return once the mesh has the job")
	f.BoolVar(&o.Safe, "safe", false, "copy the inputs to other nodes before the job starts, and the result before returning")
	jsonFlag(cmd, &o.JSON)
}

// fill validates the flags and copies them into the specification.
func (o *submission) fill(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	s := &o.Spec
	s.Split, s.Memory, s.LogLimit, s.Output = int64(o.split), int64(o.memory), int64(o.log), int64(o.output)
	switch {
	case changed("copies") && (s.Copies < 1 || s.Copies > protocol.MaxCopies):
		return fmt.Errorf("--copies must be from 1 to %d, not %d", protocol.MaxCopies, s.Copies)
	case changed("timeout") && s.Timeout <= 0:
		return errors.New("--timeout must be positive, such as 10m")
	case o.Detach && o.Out.Path != "":
		return errors.New("--detach and --out cannot be combined; get the result later with: meshnode job result JOB --out PATH")
	}
	return o.policy.fill(cmd, s)
}

// checkPartitions validates --partitions. If the flag is set, --out names a folder.
func (o *submission) checkPartitions(cmd *cobra.Command, n int) error {
	if !cmd.Flags().Changed("partitions") {
		return nil
	}
	o.Out.Parts = o.Out.Path != ""
	if n < 1 || n > protocol.MaxPartitions {
		return fmt.Errorf("--partitions must be from 1 to %d, not %d", protocol.MaxPartitions, n)
	}
	return nil
}

// runOver stages the inputs, calls plan to build the job, and runs it.
func (o *submission) runOver(cmd *cobra.Command, a *app, inputs *[]string, plan func(ctx context.Context, c *localapi.Client, note io.Writer) error) error {
	c, err := a.dialFor(cmd, &o.Request, *inputs...)
	if err != nil {
		return err
	}
	defer c.Close()
	input.NoteLinks(cmd.Context(), c.Tree(), os.Stderr, []*[]string{inputs})
	remove, err := input.Stage(cmd.Context(), cmd.InOrStdin(), *inputs)
	if err != nil {
		return err
	}
	o.OnSent, o.PrintReads = remove, true
	defer remove()
	if err := plan(cmd.Context(), c, os.Stderr); err != nil {
		return err
	}
	return o.Run(cmd.Context(), a.Home, c, cmd.OutOrStdout(), os.Stderr)
}
