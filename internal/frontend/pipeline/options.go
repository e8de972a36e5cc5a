package pipeline

import (
	"path"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/slurm"
)

// DefaultKeepRuns is a month of nightly runs.
const DefaultKeepRuns = 30

// Options is a submission as the user has written it. The fields correspond to the flags of meshnode submit, and
// their zero values are the defaults.
type Options struct {
	// Words are a script and its arguments or, with IsCommand, a command on the worker. Without them, the job
	// runs Wrap, a Shell, or the entry point of its Image.
	Words     []string
	IsCommand bool
	Wrap      string // shell code that runs as a Slurm script
	Shell     bool   // the job is an interactive shell
	Terminal  string // that shell's $TERM

	// Spec has the settings that need no translation, such as the name, requirements, ranks and replicas.
	Spec    api.JobSpec
	Sbatch  []slurm.Option // those of sbatch's options that could be directives, in order
	Array   string         // see script.ParseArray
	Jobs    string         // how many tasks of the array may run at once
	Env     []string       // NAME=VALUE, or lists of names
	Timeout time.Duration
	Grace   time.Duration
	Output  int64

	Project    bool
	ProjectAll bool // --project=all; it implies Project
	AllowLarge bool // without it, Plan refuses a large ProjectAll with a *project.LargeError
	Files      []string
	Returns    []string
	Workdir    string
	Stdin      bool     // every run gets all of Steps.Stdin
	PythonEnv  string   // see envplan.Request
	ExtraEnvs  []string // likewise

	Checkpoint string // the directory in which the program keeps its own checkpoints

	Image      string // the reference of Steps.Image
	EntryPoint bool
	PullAgain  bool

	After, AfterAny, AfterFailure []string // IDs or names of jobs
	Cron, Begin, Timezone         string
	KeepRuns                      int

	Share, ShareShell []string // IDs or names of members
	Update            bool     // replace the service of the same name
	Strict            bool     // refuse a script that cannot run as written
	DryRun            bool

	Wait bool // the user follows the job, so it may start before its commit
	Safe bool // commit first, even with Wait
	JSON bool // concerns only the command, but other options exclude it

	// Given names the flags on the command line, if there is one. Some are refused even with their default value.
	Given []string
}

func (o *Options) given(flag string) bool { return slices.Contains(o.Given, flag) }

// countWhenGiven are the flags that conflict with others even if they are given their default value. All others
// count by their values, so --wait=false or an empty --share excludes nothing.
var countWhenGiven = []string{
	"array", "begin", "cron", "file", "idle", "image", "keep-runs", "nodes", "per-replica", "port", "ready", "replicas", "retries",
	"return", "startup", "timezone", "update",
}

// inEffect returns the options that the conflicts name.
func (o *Options) inEffect() optionSet {
	service, ranks := o.Spec.Service, o.Spec.Ranks
	set := optionSet{
		"after": len(o.After) > 0, "after-any": len(o.AfterAny) > 0, "after-failure": len(o.AfterFailure) > 0,
		"array": o.Array != "", "jobs": o.Jobs != "", "retries": o.Spec.Policy.Tries > 1,
		"begin": o.Begin != "", "cron": o.Cron != "", "timezone": o.Timezone != "",
		"keep-runs": o.KeepRuns != 0 && o.KeepRuns != DefaultKeepRuns,
		"file":      len(o.Files) > 0, "return": len(o.Returns) > 0, "project": o.Project, "wrap": o.Wrap != "",
		"workdir": path.IsAbs(o.Workdir), // checkValues refuses any other
		"image":   o.Image != "", "pull-again": o.PullAgain, "entrypoint": o.runsEntryPoint(),
		"port": o.Spec.Access.Port != 0, "share": len(o.Share) > 0,
		"nodes": ranks.Nodes > 0, "first-only": ranks.FirstOnly, "host-network": ranks.HostNetwork,
		"log-limit": o.Spec.LogLimit != 0, "output-limit": o.Output != 0, "strict": o.Strict,
		"replicas": !service.IsZero(), "update": o.Update, "ready": service.Ready != "", "sticky": service.Sticky,
		"startup": service.Startup != 0, "idle": service.Idle != 0, "per-replica": service.PerReplica != 0,
		"wait": o.Wait, "json": o.JSON, "dry-run": o.DryRun,

		"checkpoint": o.Checkpoint != "", "preemptible": o.Spec.Policy.Preemptible, "stdin": o.Stdin,

		words: len(o.Words) > 0, command: o.runsCommand(), sbatchOptions: len(o.Sbatch) > 0,
		replicaRange: service.Min != service.Max,
	}
	for _, flag := range countWhenGiven {
		if o.given(flag) {
			set[flag] = true
		}
	}
	return set
}

// namesNothing reports whether the options name nothing to run.
func (o *Options) namesNothing() bool { return len(o.Words) == 0 && o.Wrap == "" && !o.Shell }

func (o *Options) runsEntryPoint() bool { return o.EntryPoint || o.Image != "" && o.namesNothing() }

// runsCommand reports whether the job runs what its node or its image has, and sends no script.
func (o *Options) runsCommand() bool { return o.IsCommand || o.Shell || o.namesNothing() }
