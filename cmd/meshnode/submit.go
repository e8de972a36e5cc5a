package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/jobs/batch"
	"github.com/meshnode/meshnode/internal/cli/jobs/pythonenv"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

// oftenMisplaced are the flags of submit that deserve a warning if they appear only after the
// script. Scripts often have flags of their own with the other names, such as --name or --file.
var oftenMisplaced = []string{
	"after", "after-any", "after-failure", "array", "cpus", "cron", "dry-run", "gpu-memory", "gpus", "memory",
	"mount", "nodes", "on", "project", "python-env", "replicas", "return", "secret", "wait", "workdir",
}

// submitFlags binds the flags of submit to its options.
type submitFlags struct {
	batch.Submission
	array, jobs string
	image       imageOption
	env, on     []string
}

func newSubmit(a *app) *cobra.Command {
	o := &submitFlags{}
	cmd := a.define(command{
		use:   "submit [flags] {SCRIPT [ARGS] | -- COMMAND}",
		short: "Run a script or a project on a node that has room for it",
		details: `Submit prints the job's ID and returns, unless you pass --wait. The job does not need this
machine. If its node is lost, it runs again elsewhere, from its last $MESHNODE_CHECKPOINT.

The script runs in a temporary directory on a node with --sandbox or --allow-exec. It gets --file,
the arguments that are files, and the modules that a .py script imports from its directory. Only
--return files come back; --project sends this whole directory instead. Flags go before the script.
After --, the words are a command that is installed on the nodes.

A Slurm script's #SBATCH lines apply, as do sbatch's flags; see docs/reference/slurm.md.`,
		example: `# Run in a copy of this directory, and bring back what changes.
meshnode submit --wait --project train.py
# Train on a free GPU. Follow the output, and fetch the result later.
meshnode submit --name train --gpus 1 --project train.py
meshnode job logs -f train
meshnode job result train --files .
# Run a command on one node, or in a container image.
meshnode submit --wait --on kitchen --file src -- make -C src test
meshnode submit --wait --image python:3.13 -- python train.py
# Run 100 tasks, 8 at a time, each with its $MESHNODE_ARRAY_INDEX.
meshnode submit --array 1-100 -j 8 --return 'score-{}.txt' evaluate.sh
# Train on two nodes at once.
meshnode submit --wait --nodes 2 --project -- torchrun train.py
# Run every night at 2:30, also while this machine is off.
meshnode submit --name nightly --cron '30 2 * * *' backup.sh
# Keep three copies of a server running.
meshnode submit --name api --replicas 3 --port 8000 server.py`,
		flagGroups: submitGroups,
		args:       o.checkArgs,
		verbatim:   true,
		check:      o.check,
		onNode:     func(x *invocation) error { return o.submit(x.ctx, x) },
	})
	o.register(cmd)
	replicaFlags(cmd.Flags(), &o.Submission)
	sbatchFlags(cmd, &o.Submission)
	cmd.Flags().SetInterspersed(false) // flags after the script belong to the script
	return cmd
}

func (o *submitFlags) register(cmd *cobra.Command) {
	f, spec := cmd.Flags(), &o.Spec
	f.BoolVar(&o.Wait, "wait", false, "print the script's output as it runs, fetch --return files, and exit with its status")
	f.Bool("detach", false, "print the job's ID and return (the default)")
	f.BoolVar(&o.DryRun, "dry-run", false, "print what the job would reserve; send and submit nothing")
	f.StringVar(&spec.Name, "name", "", "name of the job (default: the script)")
	f.BoolVar(&o.Project, "project", false, projectUsage)
	f.StringArrayVar(&o.Files, "file", nil, fileUsage)
	f.StringArrayVar(&o.Returns, "return", nil, "bring back this `PATH`: a file, directory or pattern, or . for all changes; may be repeated")
	f.StringVar(&o.Workdir, "workdir", "", workdirUsage)
	f.StringArrayVar(&o.on, "on", nil, "use only this `NODE`, by name or ID; may be repeated")
	f.StringVar(&o.array, "array", "", "run a task for each of the `INDEXES`, such as 1-100, 0-90:10 or 1,5,7; {} in --return is its index")
	f.StringVarP(&o.jobs, "jobs", "j", "", "run at most `N` tasks of the array at once")
	f.StringArrayVar(&o.After, "after", nil, "start after this `JOB` has succeeded, with the files that it returned; may be repeated")
	startFlags(f, &o.StartOptions)
	f.StringArrayVar(&o.env, "env", nil, "pass `NAME=VALUE`, or your variables NAME,NAME; may be repeated")
	o.image.register(f)
	pythonenv.Flag(f, &o.PythonEnv)
	f.StringArrayVar(&o.ExtraEnvs, "extra-env", nil, extraEnvUsage)
	secretFlag(f, &spec.Secrets)
	f.Var(flagvalue.Size(&spec.Memory), "memory", "memory that each task reserves, and its limit, such as 8G")
	resourceFlags(f, &spec.Require)
	rankFlags(f, &o.Submission)
	mountFlag(f, &spec.Require)
	f.IntVar(&spec.Access.Port, "port", 0, "port on which the script listens, as $PORT; --wait and meshnode forward bring it here")
	f.StringSliceVar(&o.Share, "share", nil, "let these `MEMBERS`, or all, connect to --port")
	f.StringSliceVar(&o.ShareShell, "share-shell", nil, "let these `MEMBERS`, or all, enter the job as you can, with its files and secrets")
	f.Var(flagvalue.Seconds(&o.Timeout), "timeout", "kill a task after this time, in seconds or as in 90s or 5m (default: no limit)")
	f.Var(flagvalue.Seconds(&o.Grace), "grace", "time between SIGTERM and SIGKILL when a task is stopped (default 10s)")
	f.Var(flagvalue.Size(&spec.LogLimit), "log-limit", "log size kept for one run, up to 256MiB (default 16MiB)")
	f.IntVar(&spec.Policy.Tries, "retries", 1, "try a failing task up to this many times")
	f.Var(flagvalue.Size(&o.Output), "output-limit", "kill a task that prints more than this (default: no limit)")
	f.IntVar(&spec.Policy.Priority, "priority", 0, priorityUsage)
	f.Var(flagvalue.Duration(&spec.Expire), "expire", "fail the job if it is unfinished after this time; its result is kept 7 days longer (default 359d)")
	f.BoolVar(&o.Strict, "strict", false, "refuse a shell script that names paths that are not sent, or would not run as under sbatch")
	jsonFlag(cmd, &o.JSON)
}

// checkArgs accepts no arguments only with an image, whose entry point then runs.
func (o *submitFlags) checkArgs(cmd *cobra.Command, args []string) error {
	if cmd.Flags().Changed("image") {
		return nil
	}
	return atLeast(1, "a script, or -- and a command")(cmd, args)
}

// submit submits the job, with its image if it has one.
func (o *submitFlags) submit(ctx context.Context, x *invocation) (err error) {
	if o.Spec.Require.Nodes, err = resolve.Nodes(ctx, x.node, o.Spec.Require.Nodes); err != nil {
		return err
	}
	resolve.WarnOfUnknownNodes(ctx, x.node, o.Spec.Require.Nodes, os.Stderr)
	if o.InImage {
		img := o.image.provider(x)
		defer img.Close()
		if err := img.checkNodes(ctx, o.Spec.Require); err != nil {
			return err
		}
		o.Pull = img.Store
		o.EndPull = img.Close
		o.Spec.Require.Labels = append(o.Spec.Require.Labels, protocol.LabelImages)
	}
	return batch.Submit(ctx, x.Home, x.node, o.Submission, x.out, os.Stderr)
}

// warnMisplaced warns about arguments of the script that were probably meant for submit.
func (o *submitFlags) warnMisplaced(x *invocation) {
	if o.IsCommand || o.Wrap != "" {
		return
	}
	for _, word := range o.Words[1:] {
		flag, _, _ := strings.Cut(word, "=")
		name, isFlag := strings.CutPrefix(flag, "--")
		if isFlag && slices.Contains(oftenMisplaced, name) && !x.changed(name) {
			fmt.Fprintf(os.Stderr, "meshnode: warning: %s is passed to the script; if you meant submit's option, put it before the script\n", flag)
		}
	}
}

// check validates the command line of submit.
func (o *submitFlags) check(x *invocation) error {
	o.Words = x.args
	o.IsCommand = x.cmd.ArgsLenAtDash() == 0
	if err := cmp.Or(applyOpposite(x, "wait", "detach"), o.adoptImage(x)); err != nil {
		return err
	}
	if err := o.checkFlags(x); err != nil {
		return err
	}
	if o.image.entryPoint || len(o.Words) == 0 && o.Wrap == "" {
		o.AsEntryPoint(o.image.ref.String())
	}
	if err := checkReplicas(x, &o.Submission); err != nil {
		return err
	}
	if err := o.checkStart(x); err != nil {
		return err
	}
	if err := o.checkWorkdir(); err != nil {
		return err
	}
	o.warnMisplaced(x)
	return nil
}

// checkWorkdir refuses what needs the task's temporary directory, if --workdir replaces that.
func (o *submitFlags) checkWorkdir() error {
	sendsFiles := len(o.Files)+len(o.Returns) > 0 || o.Project
	sendsHelpers := len(o.Sbatch) > 0 || o.Wrap != "" || o.Spec.Ranks.Nodes > 0
	switch {
	case o.Workdir == "":
		return nil
	case !strings.HasPrefix(o.Workdir, "/"):
		return errors.New("--workdir takes an absolute directory on the nodes; without it, the job gets a temporary one")
	case !o.IsCommand:
		return errors.New("--workdir sends no script; put -- before a command that is on the node, as in: -- python3 train.py")
	case sendsFiles:
		return errors.New("--workdir uses the files on the node and leaves its results there, " +
			"so it cannot be combined with --file, --return or --project")
	case sendsHelpers || o.EntryPoint:
		return errors.New("--workdir cannot be combined with --nodes, --entrypoint or the flags of sbatch; start the command with cd instead")
	}
	return nil
}

// checkFlags validates the flags, and parses those that are kept as text.
func (o *submitFlags) checkFlags(x *invocation) (err error) {
	o.Fetch = x.fetchTaskFiles
	if o.InImage, err = o.image.check(x); err != nil {
		return err
	}
	port := o.Spec.Access.Port
	switch p := o.Spec.Policy; {
	case p.Tries < 1 || p.Tries > protocol.MaxRetries:
		return fmt.Errorf("--retries is the number of tries and must be from 1 to %d", protocol.MaxRetries)
	case p.Priority < -protocol.MaxPriority || p.Priority > protocol.MaxPriority:
		return fmt.Errorf("--priority must be from %d to %d", -protocol.MaxPriority, protocol.MaxPriority)
	case x.changed("expire") && (o.Spec.Expire <= 0 || o.Spec.Expire > script.MaxRunTime):
		return errors.New("--expire must be positive and at most 359d")
	case x.changed("port") && (port < 1 || port > math.MaxUint16):
		return fmt.Errorf("--port must be from 1 to %d", math.MaxUint16)
	case len(o.Share) > 0 && port == 0:
		return errors.New("--share shares the job's --port, and it has none; --share-shell lets members run commands in it")
	case o.Wait && o.JSON:
		return errors.New("--wait prints the script's output, so it cannot be combined with --json")
	case o.DryRun && o.JSON:
		return errDryRunJSON
	}
	if err := cmp.Or(checkLogLimit(o.Spec.LogLimit), shellcmd.CheckReturns(o.Returns), requireNodes(&o.Spec.Require, o.on)); err != nil {
		return err
	}
	if o.jobs != "" {
		if o.AtOnce, err = strconv.Atoi(o.jobs); err != nil || o.AtOnce < 1 {
			return fmt.Errorf("--jobs must be a positive number, not %q", o.jobs)
		}
	}
	if o.array != "" {
		if o.Array, err = script.ParseArray(o.array); err != nil {
			return fmt.Errorf("--array: %w", err)
		}
	}
	o.Spec.Env, err = jobenv.Parse(jobenv.Split(o.env), os.LookupEnv)
	return err
}
