package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// policyOptions holds the flags that control a job's placement, priority, lifetime and environment.
type policyOptions struct {
	strategy flagvalue.Choice[protocol.Strategy]
	queue    flagvalue.Choice[protocol.Queue]
	mode     flagvalue.Choice[protocol.Mode]
	strict   bool // the former spelling of --mode strict
	priority int
	retries  int
	require  protocol.Require
	env      []string
	expire   flagvalue.Duration
	keep     flagvalue.Duration

	verify    int
	spotCheck flagvalue.Percent

	keepGoing bool
	memo      bool
}

func (o *policyOptions) flags(cmd *cobra.Command) {
	o.strategy.Allowed, o.queue.Allowed = protocol.Strategies(), protocol.Queues()
	o.mode.Allowed = []protocol.Mode{protocol.Strict, protocol.Provenance}
	f := cmd.Flags()
	f.Var(&o.strategy, "strategy", "how to choose a node for a task: "+o.strategy.Words()+" (default load)")
	f.Var(&o.queue, "policy", "queue order on a node: "+o.queue.Words()+" (default fcfs)")
	f.IntVar(&o.priority, "priority", 0, fmt.Sprintf("priority from %d to %d; implies --policy priority (default 0)", -protocol.MaxPriority, protocol.MaxPriority))
	resourceFlags(f, &o.require)
	f.Var(&o.mode, "mode", "if two runs of a task disagree: strict (take a majority vote) or provenance (take the lowest CID)")
	f.StringArrayVar(&o.env, "env", nil, "pass NAME=VALUE, or the local variable NAME, to the programs; every member can read it; may be repeated")
	f.Var(&o.expire, "expire", "fail the job if it is unfinished after this time, such as 90m or 2d (default 24h)")
	f.Var(&o.keep, "keep", "minimum time to keep the result after --expire, such as 12h or 2w (default 7d)")
	f.IntVar(&o.retries, "retries", 0, fmt.Sprintf("runs of one task that may fail because of node problems, 1 to %d (default %d)", protocol.MaxRetries, protocol.DefaultRetries))
	f.IntVar(&o.verify, "verify", 0, fmt.Sprintf("accept a task's result only if this many nodes agree on it, 2 to %d; implies --mode strict", protocol.MaxVerify))
	f.Var(&o.spotCheck, "spot-check", "rerun a random share of the tasks, such as 5%, on other nodes; implies --mode strict")
	f.BoolVar(&o.strict, "strict", false, "same as --mode strict")
	_ = f.MarkHidden("strict") // the flag exists
}

// fill validates the flags and copies them into spec.
func (o *policyOptions) fill(x *invocation, spec *node.JobSpec) error {
	switch {
	case o.priority < -protocol.MaxPriority || o.priority > protocol.MaxPriority:
		return fmt.Errorf("--priority must be from %d to %d, not %d", -protocol.MaxPriority, protocol.MaxPriority, o.priority)
	case x.changed("priority") && o.queue.Value != "" && o.queue.Value != protocol.ByPriority:
		return fmt.Errorf("--priority has no effect with --policy %s: remove one of them, or use --policy priority", o.queue.Value)
	case x.changed("retries") && (o.retries < 1 || o.retries > protocol.MaxRetries):
		return fmt.Errorf("--retries must be from 1 to %d, not %d", protocol.MaxRetries, o.retries)
	case x.changed("expire") && o.expire <= 0:
		return errors.New("--expire must be positive, such as 90m")
	case x.changed("keep") && o.keep <= 0:
		return errors.New("--keep must be positive, such as 48h")
	case x.changed("verify") && o.verify == 0:
		return fmt.Errorf("--verify must be from 2 to %d, not 0", protocol.MaxVerify)
	case o.strict && o.mode.Value == protocol.Provenance:
		return errors.New("--strict and --mode provenance cannot be combined")
	}
	if o.strict {
		o.mode.Value = protocol.Strict
	}
	if x.changed("priority") && o.queue.Value == "" {
		o.queue.Value = protocol.ByPriority
	}
	env, err := jobenv.Parse(o.env, os.LookupEnv)
	if err != nil {
		return err
	}
	spec.Policy = protocol.Policy{Strategy: o.strategy.Value, Queue: o.queue.Value, Priority: o.priority, Retries: o.retries, KeepGoing: o.keepGoing, Memo: o.memo}
	spec.Require, spec.Mode, spec.Env = o.require, o.mode.Value, env
	spec.Expire, spec.Keep = time.Duration(o.expire), time.Duration(o.keep)
	spec.Policy.Verify, spec.Policy.SpotCheck = o.verify, float64(o.spotCheck)
	return spec.Policy.CheckVerification()
}
