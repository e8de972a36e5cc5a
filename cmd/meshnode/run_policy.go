package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/protocol"
)

// policyFlags adds the flags that control a job's placement, priority, lifetime and environment.
func (o *submission) policyFlags(cmd *cobra.Command) {
	f, s, p := cmd.Flags(), &o.Spec, &o.Spec.Policy
	f.Var(flagvalue.Choice(&p.Strategy, protocol.Strategies()...), "strategy", "how to choose a node for a task: "+flagvalue.Words(protocol.Strategies())+" (default load)")
	f.Var(flagvalue.Choice(&p.Queue, protocol.Queues()...), "policy", "queue order on a node: "+flagvalue.Words(protocol.Queues())+" (default fcfs)")
	f.IntVar(&p.Priority, "priority", 0, fmt.Sprintf("priority from %d to %d; implies --policy priority (default 0)", -protocol.MaxPriority, protocol.MaxPriority))
	resourceFlags(f, &s.Require)
	f.Var(flagvalue.Choice(&s.Mode, protocol.Strict, protocol.Provenance), "mode", "if two runs of a task disagree: strict (take a majority vote) or provenance (take the lowest CID)")
	f.StringArrayVar(&o.env, "env", nil, "pass NAME=VALUE, or the local variable NAME, to the programs; every member can read it; may be repeated")
	f.Var(flagvalue.Duration(&s.Expire), "expire", "fail the job if it is unfinished after this time, such as 90m or 2d (default 24h)")
	f.Var(flagvalue.Duration(&s.Keep), "keep", "minimum time to keep the result after --expire, such as 12h or 2w (default 7d)")
	f.IntVar(&p.Retries, "retries", 0, fmt.Sprintf("runs of one task that may fail because of node problems, 1 to %d (default %d)", protocol.MaxRetries, protocol.DefaultRetries))
	f.IntVar(&p.Verify, "verify", 0, fmt.Sprintf("accept a task's result only if this many nodes agree on it, 2 to %d; implies --mode strict", protocol.MaxVerify))
	f.Var(flagvalue.Percent(&p.SpotCheck), "spot-check", "rerun a random share of the tasks, such as 5%, on other nodes; implies --mode strict")
	f.BoolVar(&o.strict, "strict", false, "same as --mode strict")
	_ = f.MarkHidden("strict") // the flag exists
}

// fillPolicy validates those flags, and sets what they imply.
func (o *submission) fillPolicy(x *invocation) (err error) {
	s, p := &o.Spec, &o.Spec.Policy
	switch {
	case p.Priority < -protocol.MaxPriority || p.Priority > protocol.MaxPriority:
		return fmt.Errorf("--priority must be from %d to %d, not %d", -protocol.MaxPriority, protocol.MaxPriority, p.Priority)
	case x.changed("priority") && p.Queue != "" && p.Queue != protocol.ByPriority:
		return fmt.Errorf("--priority has no effect with --policy %s: remove one of them, or use --policy priority", p.Queue)
	case x.changed("retries") && (p.Retries < 1 || p.Retries > protocol.MaxRetries):
		return fmt.Errorf("--retries must be from 1 to %d, not %d", protocol.MaxRetries, p.Retries)
	case x.changed("expire") && s.Expire <= 0:
		return errors.New("--expire must be positive, such as 90m")
	case x.changed("keep") && s.Keep <= 0:
		return errors.New("--keep must be positive, such as 48h")
	case x.changed("verify") && p.Verify == 0:
		return fmt.Errorf("--verify must be from 2 to %d, not 0", protocol.MaxVerify)
	case o.strict && s.Mode == protocol.Provenance:
		return errors.New("--strict and --mode provenance cannot be combined")
	}
	if o.strict {
		s.Mode = protocol.Strict
	}
	if x.changed("priority") && p.Queue == "" {
		p.Queue = protocol.ByPriority
	}
	s.Env, err = jobenv.Parse(o.env, os.LookupEnv)
	return cmp.Or(err, p.CheckVerification())
}
