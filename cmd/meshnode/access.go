package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/node"
)

const taskUsage = "the task of an array, or the replica of a service: its index, or STAGE/INDEX"

// forwarding is the JSON output of forward.
type forwarding struct {
	Address string          `json:"address"`
	Port    int             `json:"port"`
	Task    api.RunningTask `json:"task"`
}

func newForward(a *app) *cobra.Command {
	var ref api.TaskRef
	var ports enter.Ports
	cmd := a.define(command{
		use:   "forward JOB [[LOCAL:]PORT]",
		short: "Reach a port of a running script from this machine",
		details: `Forward waits for the script to start, prints the local address, and runs until the job
ends. It follows a script that restarts on another node. JOB is an ID, the name of one of
your jobs, or MEMBER/NAME for a job that was shared with you. PORT defaults to its --port.

LOCAL is a port on 127.0.0.1, 0 for any free one, or ADDRESS:PORT. By default it is PORT,
or a free port if that is taken. For a service, forward balances over the ready replicas,
and follows its updates. In a task, it reaches the ports that the task's submitter may use.
See docs/reference/access.md and services.md.`,
		example: `meshnode forward notebook
meshnode forward train 16006:6006
meshnode forward sweep --task 17 6006
meshnode forward ada/dashboard --json`,
		args: between(1, 2, "a job and optionally a port"),
		json: true,
		check: func(x *invocation) (err error) {
			ref.Job = x.args[0]
			if len(x.args) > 1 {
				ports, err = enter.ParsePorts(x.args[1])
			}
			return err
		},
		run: func(x *invocation) error {
			x.Worker = os.Getenv("MESHNODE_FORWARD_DIR")
			return nil
		},
		onNode: func(x *invocation) error {
			x.node.ActFor(os.Getenv("MESHNODE_JOB"))
			note := enter.Notes(x.stderr)
			f, err := enter.Listen(x.ctx, x.node, ref, ports, note)
			if err != nil {
				return x.explainRemoval(err)
			}
			defer f.Close()
			if x.json {
				err = render.JSONLine(x.out, forwarding{f.Address(), f.Port, f.Task})
			} else {
				note(f.String() + "; Ctrl-C ends only the forward")
				err = x.println(f.Address())
			}
			if err != nil {
				return err
			}
			if err := f.Run(x.ctx); err != nil {
				return x.explainRemoval(err)
			}
			if f.Task.Service {
				note("the service has ended; see how with: meshnode job ls")
				return nil
			}
			note("the task has ended; see how with: meshnode job status " + f.Task.Job.String())
			return nil
		},
	})
	cmd.Flags().StringVar(&ref.Task, "task", "", taskUsage)
	return cmd
}

// explainRemoval replaces an error with its cause if the node has been removed from its mesh. A connection
// to a task then fails in many ways, none of which says why.
func (x *invocation) explainRemoval(err error) error {
	dir, pathErr := x.Path()
	if err == nil || pathErr != nil {
		return err
	}
	if removed := node.RemovalOf(dir); removed != nil {
		return cause.WithHint(fmt.Errorf("access to the task has ended: %w", removed), advice.Rejoin(dir))
	}
	return err
}

// sessionOptions are the flags and arguments of ssh.
type sessionOptions struct {
	ref             api.TaskRef
	command         string
	terminal, pipes bool
	proxy           bool
}

func newSSH(a *app) *cobra.Command {
	o := &sessionOptions{}
	cmd := a.define(command{
		use:   "ssh JOB [COMMAND]",
		short: "Open a shell or run a command inside a running script",
		details: `The session has the script's files, variables, limits and sandbox, and ends with it. JOB is
an ID, the name of one of your jobs, or MEMBER/NAME for a job that was shared with you. For
a job of meshnode shell, ssh without COMMAND returns to that shell.

As in OpenSSH, the words of COMMAND are joined into shell code, the exit status is that of
COMMAND or 255, and Enter ~ . leaves a stuck terminal. See docs/reference/access.md.`,
		example: `meshnode ssh train
meshnode ssh train nvidia-smi
meshnode ssh train --rank 1 nvidia-smi
meshnode ssh -t sweep --task 17 top
meshnode ssh train 'cat > stop.flag' < /dev/null`,
		args:     atLeast(1, "a job"),
		verbatim: true,
		check:    o.check,
		run:      func(x *invocation) error { return enter.Failure(x.explainRemoval(o.run(x))) },
	})
	f := cmd.Flags()
	f.SetInterspersed(false) // flags after the command's first word belong to it
	f.StringVar(&o.ref.Task, "task", "", taskUsage)
	f.IntVar(&o.ref.Rank, "rank", 0, "the rank of a script on several nodes (default: the first, 0)")
	f.BoolVarP(&o.terminal, "tty", "t", false, "use a terminal (default: only without COMMAND, and if standard input is one)")
	f.BoolVarP(&o.pipes, "no-tty", "T", false, "do not use a terminal")
	f.BoolVar(&o.proxy, "proxy", false, "carry an SSH client's connection to JOB.mesh on standard input and output; see ssh-config")
	return cmd
}

func (o *sessionOptions) check(x *invocation) error {
	words := x.args[1:]
	if f := x.cmd.Flags(); x.cmd.ArgsLenAtDash() < 0 { // flags may also follow the job
		if err := f.Parse(words); err != nil {
			return err
		}
		words = f.Args()
	}
	o.ref.Job = x.args[0]
	o.command = strings.Join(words, " ")
	switch {
	case o.ref.Rank < 0:
		return errNegativeRank
	case o.terminal && o.pipes:
		return errors.New("-t and -T cannot be combined")
	case o.proxy && (o.command != "" || o.ref != api.TaskRef{Job: o.ref.Job}):
		return errors.New("--proxy takes only a host, JOB.mesh or JOB+INDEX.mesh")
	}
	return emptyFlag(x.cmd)
}

func (o *sessionOptions) run(x *invocation) error {
	if x.changed("help") { // it followed the job
		return x.cmd.Help()
	}
	if err := x.connect(); err != nil {
		return err
	}
	ctx, end := untilHangup(x.ctx)
	defer end()
	if o.proxy {
		return enter.Proxy(ctx, x.node, enter.ParseHost(o.ref.Job), os.Stdin, x.out, enter.Notes(x.stderr))
	}
	isInteractive := o.command == "" && render.IsTerminal(os.Stdin)
	return enter.SSH(ctx, x.node, o.ref, enter.Request{
		Command: o.command, Terminal: o.terminal || isInteractive && !o.pipes,
		Stdin: os.Stdin, Stdout: x.out, Stderr: x.stderr,
	})
}

func newSSHConfig(a *app) *cobra.Command {
	return a.define(command{
		use:   "ssh-config",
		short: "Print a configuration that lets OpenSSH reach running scripts",
		details: `With it, ssh, scp, sftp, rsync and editors reach a job as JOB.mesh, and a task of an array
as JOB+INDEX.mesh. It holds for all present and future jobs, and needs no keys. The
connections go through the node in this directory. See docs/reference/access.md.`,
		example: `mkdir -p ~/.ssh && meshnode ssh-config >> ~/.ssh/config
ssh train.mesh
rsync -a train.mesh:checkpoints .`,
		run: func(x *invocation) error {
			dir, err := x.Path()
			if err != nil {
				return err
			}
			program, err := os.Executable()
			if err != nil {
				return err
			}
			config, err := enter.OpenSSHConfig(program, dir)
			if err != nil {
				return err
			}
			return x.printf("\n%s", config) // the file that it is appended to may lack its last newline
		},
	})
}

func newShell(a *app) *cobra.Command {
	o := &submitFlags{}
	cmd := a.define(command{
		use:   "shell [flags]",
		short: "Open a terminal on a node that has room for it",
		details: `The shell is a job like one of meshnode submit: it waits in the queue, reserves what it asks
for, and gets only the files that you send. When it exits, the --return files come back,
or with --project all changes. Ctrl-C while it waits cancels the job.

After a lost connection the shell is kept for a while, and meshnode ssh JOB returns to it.
See docs/reference/access.md.`,
		example: `meshnode shell --gpus 1
meshnode shell --image debian:12
meshnode shell --project --on kitchen
meshnode shell --file data --return model.pt --port 6006`,
		flagGroups: shellGroups,
		args:       exactly(0, "only options"),
		verbatim:   true,
		check:      o.checkShell,
		onNode: func(x *invocation) error {
			ctx, end := untilHangup(x.ctx)
			defer end()
			return x.explainRemoval(o.submit(ctx, x))
		},
	})
	o.register(cmd)
	f := cmd.Flags()
	for _, name := range pipeline.NotForShells {
		f.Lookup(name).Hidden = true
	}
	f.Lookup("name").Usage = "name of the job (default: shell)"
	f.Lookup("port").Usage = "forward this port of the shell, which has it in $PORT"
	return cmd
}

// checkShell is like check, for meshnode shell.
func (o *submitFlags) checkShell(x *invocation) error {
	o.Shell = true
	o.Terminal = enter.TerminalType()
	if err := o.checkOptions(x); err != nil {
		return err
	}
	if !render.IsTerminal(os.Stdin) {
		return errors.New("standard input must be a terminal; run commands without one with: meshnode submit --wait -- COMMAND")
	}
	return nil
}
