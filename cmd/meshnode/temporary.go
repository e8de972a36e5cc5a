package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/advice"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/daemon"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/submit"
	"github.com/meshnode/meshnode/internal/frontend/parallel/plan"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// ensureNode starts a temporary node if the default directory has never held one. The node has at least
// the given slots, and lasts until the command has returned. If lasting is not empty, it names a part of
// the command that makes no sense on such a node, and the command fails instead.
func (a *app) ensureNode(cmd *cobra.Command, lasting string, slots int) error {
	if a.runsJob = true; !a.IsUnused() {
		return nil
	}
	if lasting != "" {
		return clierr.WithHint(fmt.Errorf("no node is running, and %s cannot be used with a temporary one", lasting),
			"start one with: "+advice.StartNode)
	}
	t, err := daemon.StartTemporary(cmd.Context(), min(max(slots, runtime.NumCPU()), protocol.MaxCores))
	if errors.As(err, new(*clierr.SignalError)) {
		return err
	} else if err != nil {
		return clierr.WithHint(err, "set TMPDIR to a writable directory with free space, or start a node with: "+advice.StartNode)
	}
	a.ownNode, a.Temporary = t, t.Dir()
	cmd.SetContext(t.UntilFull(cmd.Context()))
	fmt.Fprintf(cmd.ErrOrStderr(), "meshnode: note: no node was started, so this runs on a temporary one in %s\n", render.Printable(t.Root()))
	return os.Setenv("TMPDIR", t.Scratch()) // staged inputs then go with the node, even if this process is killed
}

// dialFor connects to the node that will run a job, which may be a temporary one. Inputs are those that
// the job's specification does not list yet.
func (a *app) dialFor(cmd *cobra.Command, r *submit.Request, inputs ...string) (*localapi.Client, error) {
	if err := a.ensureNode(cmd, lastingInJob(r, inputs), 0); err != nil {
		return nil, err
	}
	return a.Dial()
}

// lastingInJob returns a part of a job that needs a lasting node or a mesh, or "".
func lastingInJob(r *submit.Request, inputs []string) string {
	s := &r.Spec
	for _, more := range s.AllInputs() {
		inputs = slices.Concat(inputs, *more)
	}
	for _, in := range inputs {
		if localapi.IsCID(in) || strings.HasPrefix(in, node.TreePrefix) {
			return "the input " + render.Printable(in)
		}
	}
	switch _, inTree := r.Out.InTree(); {
	case inTree:
		return "the output " + render.Printable(r.Out.Path)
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
