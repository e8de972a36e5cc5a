package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/machine"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
	"github.com/meshnode/meshnode/protocol"
)

// ensureNode starts a temporary node if the default directory has never held one. The node has at least
// the given slots, and lasts until the command has returned. If lasting is not empty, it names a part of
// the command that makes no sense on such a node, and the command fails instead.
func (x *invocation) ensureNode(lasting string, slots int) error {
	x.runsJob = true
	if x.ownNode == nil && !x.IsUnused() {
		return nil
	}
	if lasting != "" {
		return cause.WithHint(fmt.Errorf("no node is running, and %s cannot be used with a temporary one", lasting),
			"start one with: "+advice.StartNode)
	}
	if x.ownNode != nil {
		return nil
	}
	t, err := daemon.StartTemporary(x.ctx, min(max(slots, machine.Cores(cgroup.OwnLimits())), protocol.MaxCores))
	if errors.As(err, new(*clierr.SignalError)) {
		return err
	} else if err != nil {
		return cause.WithHint(err, "set TMPDIR to a writable directory with free space, or start a node with: "+advice.StartNode)
	}
	x.ownNode = t
	x.Temporary = t.Dir()
	x.ctx = t.UntilFull(x.ctx)
	fmt.Fprintf(x.stderr, "meshnode: note: no node was started, so this runs on a temporary one in %s\n", termtext.Printable(t.Root()))
	return os.Setenv("TMPDIR", t.Scratch()) // staged inputs then go with the node, even if this process is killed
}

// connectFor connects to the node that will run a job, which may be a temporary one.
func (x *invocation) connectFor(r *submit.Request, inputs []*[]string) error {
	if err := x.ensureNode(lastingInJob(r, inputs), 0); err != nil {
		return err
	}
	return x.connect()
}

// lastingInJob returns a part of a job that needs a lasting node or a mesh, or "".
func lastingInJob(r *submit.Request, inputs []*[]string) string {
	s := &r.Spec
	for _, list := range inputs {
		if at := slices.IndexFunc(*list, input.IsStored); at >= 0 {
			return "the input " + termtext.Printable((*list)[at])
		}
	}
	switch _, inTree := r.Out.InTree(); {
	case inTree:
		return "the output " + termtext.Printable(r.Out.Path)
	case s.Copies > 1:
		return "--copies"
	case s.Keep != 0:
		return "--keep"
	case s.Policy.Memo:
		return "--memo"
	}
	return lastingOption(r.Detach, s.Secrets, s.Policy)
}

// lastingInEach is like lastingInJob, for the options of each.
func lastingInEach(o *plan.Options) string {
	switch {
	case len(o.On) > 0:
		return "--on"
	case o.OnEveryNode():
		return "--onall or --nonall"
	}
	return lastingOption(o.Detach, o.Secrets, protocol.Policy{Verify: o.Verify, SpotCheck: o.SpotCheck})
}

func lastingOption(detach bool, secrets []string, p protocol.Policy) string {
	switch {
	case detach:
		return "--detach"
	case len(secrets) > 0:
		return "--secret"
	case p.Verify != 0:
		return "--verify"
	case p.SpotCheck != 0:
		return "--spot-check"
	}
	return ""
}
