package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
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
	"after", "after-any", "after-failure", "array", "cpus", "cron", "gpu-memory", "gpus", "memory", "nodes",
	"python-env", "replicas", "return", "secret", "wait",
}

const projectUsage = "send this directory, without what Git ignores, and its environment; run at the same path, and return what changes"

// maxScriptLog is the longest log that job logs reads.
const maxScriptLog = 256 << 20

// submitFlags binds the flags of submit to its options.
type submitFlags struct {
	batch.Submission
	array string
	image imageOption
	env   []string
}

func newSubmit(a *app) *cobra.Command {
	o := &submitFlags{}
	cmd := a.define(command{
		use:   "submit [OPTIONS] {SCRIPT [ARGS] | -- COMMAND}",
		short: "Run a script on a node that has room for it",
		details: `Submit prints the job's ID and returns. The job does not need this machine, and runs again
only if its node is lost; it then finds its last $MESHNODE_CHECKPOINT and the outputs up to it.

The script runs in a temporary directory on a node with --sandbox or --allow-exec. It gets
--file and the arguments that are relative paths of files, and only --return files come
back. Options go before the script. After --, the words are a command that is installed on
the nodes. A Slurm script gets the working directory. Its #SBATCH directives apply, as do
sbatch's options here, such as --mem, -J and --wrap; see docs/reference/slurm.md.`,
		example: `# Train on a free GPU with your Python packages, and follow the output.
meshnode submit --name train --gpus 1 --python-env active --file data --return model.pt train.py
meshnode job logs -f train
# Run in a copy of this directory, at the same path, and bring back what changes.
meshnode submit --wait --project --file /data/genome run.sh
# Run in a container image, which the nodes need not have; see docs/reference/images.md.
meshnode submit --wait --image python:3.13 --file train.py -- python train.py
# Wait for a command, and exit with its status.
meshnode submit --wait --file src -- make -C src test
# Start JupyterLab on a node, and reach it from this machine.
meshnode submit --wait --project --port 8888 -- 'jupyter lab --no-browser --port $PORT'
# Train on two nodes at once, over a private network.
meshnode submit --wait --nodes 2 --project -- torchrun train.py
# Run every night at 2:30, also while this machine is off.
meshnode submit --name nightly --cron '30 2 * * *' backup.sh
# Keep three copies of a server running; see docs/reference/services.md.
meshnode submit --name api --replicas 3 --port 8000 --ready /health server.py
# Run 100 tasks, 8 at a time, each with its $MESHNODE_ARRAY_INDEX, after another job.
meshnode submit --after train --array 1-100%8 --return 'score-{}.txt' evaluate.sh`,
		args:     o.checkArgs,
		verbatim: true,
		check:    o.check,
		onNode:   func(x *invocation) error { return o.submit(x.ctx, x) },
	})
	o.register(cmd)
	cmd.Flags().BoolVar(&o.EntryPoint, "entrypoint", false, "pass the script or command to the entry point of --image, as docker run does")
	replicaFlags(cmd.Flags(), &o.Submission)
	sbatchFlags(cmd, &o.Submission)
	cmd.Flags().SetInterspersed(false) // flags after the script belong to the script
	return cmd
}

func (o *submitFlags) register(cmd *cobra.Command) {
	f, spec := cmd.Flags(), &o.Spec
	f.SortFlags = false
	f.BoolVar(&o.Wait, "wait", false, "print the script's output as it runs, fetch --return files, and exit with its status")
	f.StringVar(&spec.Name, "name", "", "name of the job (default: the script)")
	f.BoolVar(&o.Project, "project", false, projectUsage)
	f.StringArrayVar(&o.Files, "file", nil, "send this file, directory, pattern, URL or mesh:/PATH; may be repeated")
	f.StringArrayVar(&o.Returns, "return", nil, "bring back this file, directory or pattern, or all changes with .; {} is the array index; may be repeated")
	f.StringVar(&o.array, "array", "", "run one task for each index, such as 1-100, 0-90:10 or 1,5,7")
	f.StringArrayVar(&o.After, "after", nil, "start after this job has succeeded, with the files that it returned; may be repeated")
	startFlags(f, &o.StartOptions)
	f.StringArrayVar(&o.env, "env", nil, "pass NAME=VALUE, or the variable NAME; may be repeated")
	o.image.register(f)
	pythonenv.Flag(f, &o.PythonEnv)
	f.StringArrayVar(&o.ExtraEnvs, "extra-env", nil, "send this conda environment too, for the script to activate; may be repeated")
	secretFlag(f, &spec.Secrets)
	f.Var(flagvalue.Size(&spec.Memory), "memory", "memory that each task reserves, and its limit")
	resourceFlags(f, &spec.Require)
	rankFlags(f, &o.Submission)
	mountFlag(f, &spec.Require)
	f.IntVar(&spec.Access.Port, "port", 0, "port on which the script listens, as $PORT; --wait and meshnode forward bring it here")
	f.StringSliceVar(&o.Share, "share", nil, "let these members, or all, connect to --port")
	f.StringSliceVar(&o.ShareShell, "share-shell", nil, "let these members, or all, enter the job as you can, with its files and secrets")
	f.Var(flagvalue.Seconds(&o.Timeout), "timeout", "kill a task after this time, in seconds or as in 90s or 5m (default: no limit)")
	f.Var(flagvalue.Seconds(&o.Grace), "grace", "time between SIGTERM and SIGKILL when a task is stopped (default 10s)")
	f.Var(flagvalue.Size(&spec.LogLimit), "log-limit", "log size kept for one run, up to 256MiB (default 16MiB)")
	f.IntVar(&spec.Policy.Tries, "retries", 1, "try a failing task up to this many times")
	f.Var(flagvalue.Size(&o.Output), "output-limit", "kill a task that prints more than this (default: no limit)")
	f.IntVar(&spec.Policy.Priority, "priority", 0, "scripts with a higher priority start first; from -100 to 100")
	f.Var(flagvalue.Duration(&spec.Expire), "expire", "fail the job if it is unfinished after this time; its result is kept 7 days longer (default 359d)")
	f.BoolVar(&o.Strict, "strict", false, "refuse a script that names paths that are not sent, or would not run as under sbatch")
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
func (o *submitFlags) submit(ctx context.Context, x *invocation) error {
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
	if err := o.adoptImage(x); err != nil {
		return err
	}
	if err := o.checkFlags(x); err != nil {
		return err
	}
	if o.EntryPoint && !o.InImage {
		return errors.New("--entrypoint needs --image")
	}
	if o.EntryPoint || len(o.Words) == 0 && o.Wrap == "" {
		o.AsEntryPoint(o.image.ref.String())
	}
	if err := checkReplicas(x, &o.Submission); err != nil {
		return err
	}
	if err := o.checkStart(x); err != nil {
		return err
	}
	o.warnMisplaced(x)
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
	case o.Spec.LogLimit > maxScriptLog:
		return errors.New("--log-limit must be at most 256MiB; write a longer log to a file, and --return it")
	case x.changed("port") && (port < 1 || port > math.MaxUint16):
		return fmt.Errorf("--port must be from 1 to %d", math.MaxUint16)
	case len(o.Share) > 0 && port == 0:
		return errors.New("--share shares the job's --port, and it has none; --share-shell lets members run commands in it")
	case o.Wait && o.JSON:
		return errors.New("--wait prints the script's output, so it cannot be combined with --json")
	}
	if err := shellcmd.CheckReturns(o.Returns); err != nil {
		return err
	}
	if o.array != "" {
		if o.Array, err = script.ParseArray(o.array); err != nil {
			return fmt.Errorf("--array: %w", err)
		}
	}
	o.Spec.Env, err = jobenv.Parse(o.env, os.LookupEnv)
	return err
}
