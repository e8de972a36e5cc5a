package plan

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/compat/parallel"
	"github.com/meshnode/meshnode/protocol"
)

// queueFlags describe how commands wait in a job. They have no meaning for commands that start at
// once on every node.
var queueFlags = []string{"detach", "speculate", "priority", "expire", "delay", "name", "log-limit"}

// OnEveryNode reports whether each command runs on all selected nodes instead of one of them.
func (o *Options) OnEveryNode() bool { return o.OnAll || o.NonAll }

// TagsByNode reports whether output lines start with the name of their node.
func (o *Options) TagsByNode() bool {
	selectsNodes := o.OnEveryNode() || len(o.On) > 0
	return selectsNodes && (o.Tag || !o.Given("tag"))
}

// resolveNodeFlags decides whether the run has no arguments, and rejects the flags that do not
// apply to commands on every node.
//
// With --on and no input, a run would read arguments from the terminal, or do nothing in a script.
// If its command has no place for arguments, it runs once on each of the nodes instead.
func (o *Options) resolveNodeFlags(words []string, sources []parallel.Source, stdin io.Reader) error {
	noSources := len(sources) == 0 && len(o.Files) == 0 && !o.Pipe
	onlyOn := len(o.On) > 0 && !o.OnEveryNode()
	if onlyOn && noSources && isDevice(stdin) {
		bare, err := parallel.ParseCommand(words, parallel.Syntax{Whole: o.Replace, NoArgs: true})
		o.NonAll = err == nil && !bare.UsesArgs() // the plan reports the error
	}
	o.noArgs = o.NonAll && noSources
	r := o.Require
	switch queued := slices.IndexFunc(queueFlags, o.Given); {
	case slices.Contains(o.On, ""):
		return errors.New("--on takes the name or ID of a node, which must not be empty")
	case !o.OnEveryNode():
	case o.noArgs && len(words) == 0:
		return errors.New("there is no command to run; try: meshnode each --nonall uptime")
	case o.PythonEnv != "" || len(o.ExtraEnvs) > 0:
		return errors.New("--python-env needs a job, as does --extra-env, and commands for every node start at once without one; " +
			"select nodes with --on NAME and pass an argument")
	case queued >= 0:
		return fmt.Errorf("--%s needs a job, and commands for every node start at once without one; to queue a command, use: "+
			"meshnode submit --on NAME", queueFlags[queued])
	case reserves(r):
		return errors.New("commands for every node start at once and reserve nothing; select nodes with --on NAME or --require label=NAME")
	}
	return nil
}

// reserves reports whether a requirement takes resources, rather than only selecting nodes.
func reserves(r protocol.Require) bool {
	usesGPUs := r.MilliGPUs > 0 || r.GPUMemory > 0
	usesMachine := r.Cores > 0 || r.Memory > 0
	return usesMachine || usesGPUs || len(r.Resources) > 0
}

// isDevice reports whether r is a terminal or /dev/null.
func isDevice(r io.Reader) bool {
	f, ok := r.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&fs.ModeCharDevice != 0
}

// UsesSlot reports whether the commands contain {%}.
func (p *Plan) UsesSlot() bool { return p.command.UsesSlot() }
