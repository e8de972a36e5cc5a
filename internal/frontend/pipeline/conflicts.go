package pipeline

import (
	"errors"
	"slices"

	"github.com/meshnode/meshnode/internal/base/cause"
)

// This file lists all options of submit and shell that exclude or need each other. The first conflict in a list
// that applies is the error. Two more rules are elsewhere: the command reads --detach as the opposite of --wait,
// and package script checks each path of --return, which needs --array for {} and --project to lead outside.

// conflict refuses an option together with one that it excludes, or without any that it needs. Options have the
// names of their flags.
type conflict struct {
	option   string
	excludes []string
	needs    []string
	text     string
	hint     string
}

// The conflicts also name these properties of a submission, which are not flags.
const (
	words         = "<words>"          // a script or a command follows the flags
	command       = "<command>"        // the job runs a command, and sends no script
	sbatchOptions = "<sbatch options>" // the command line has some
	replicaRange  = "<replica range>"  // --replicas is MIN-MAX
	entryCommand  = "<entry command>"  // an image's entry point gets the words of a command
	shims         = "<shims>"          // shell code wraps the command, for Slurm's variables or for --first-only
)

// NotForShells are the flags of submit that meshnode shell refuses, whatever their values.
var NotForShells = []string{
	"after", "after-any", "after-failure", "array", "begin", "checkpoint", "cron", "detach", "dry-run", "entrypoint", "first-only",
	"host-network", "jobs", "json", "keep-runs", "log-limit", "nodes", "output-limit", "preemptible", "retries", "safe", "stdin",
	"strict", "timezone", "wait",
}

// sharedConflicts apply to meshnode each too; see CheckShared.
var sharedConflicts = []conflict{
	{option: "pull-again", needs: anyOf("image"), text: "--pull-again needs --image"},
	{option: "entrypoint", needs: anyOf("image"), text: "--entrypoint needs --image"},
	{option: "dry-run", excludes: anyOf("json"), text: "--json prints the job's ID, and --dry-run submits no job; omit one of them"},
}

// flagConflicts are those that the options alone show. Check refuses them.
var flagConflicts = []conflict{
	{option: "wrap", excludes: anyOf(words), text: "--wrap replaces the script and its arguments; quote the whole command"},
	{option: "share", needs: anyOf("port"), text: "--share shares the job's --port, and it has none; --share-shell lets members run commands in it"},
	{option: "wait", excludes: anyOf("json"), text: "--wait prints the script's output, so it cannot be combined with --json"},

	onlyForServices("ready"),
	onlyForServices("sticky"),
	onlyForServices("update"),
	onlyForServices("startup"),
	onlyForServices("per-replica"),
	onlyForServices("idle"),
	notForServices("array", "its replicas are all alike"),
	notForServices("nodes", "a replica runs on one node"),
	notForServices("return", "a replica returns no files; write them to a folder of --mount"),
	notForServices("checkpoint", "a replica saves no state; keep it in a folder of --mount"),
	notForServices("retries", "a replica is restarted whenever it ends"),
	notForServices("begin", "a service starts at once"),
	notForServices("cron", "a service runs all the time"),
	notForServices("preemptible", "a service runs all the time"),
	{option: "replicas", needs: anyOf("port"), text: "--replicas needs --port, on which each replica listens"},
	{option: "idle", needs: anyOf(replicaRange), text: needsReplicaRange},
	{option: "per-replica", needs: anyOf(replicaRange), text: needsReplicaRange},

	{option: "keep-runs", needs: anyOf("cron"), text: "--keep-runs applies only to --cron"},
	{option: "timezone", needs: anyOf("cron", "begin"), text: "--timezone applies only to --cron and --begin"},
	{option: "cron", excludes: anyOf("wait"), text: "--cron cannot be combined with --wait; follow the runs with: meshnode job logs -f JOB"},

	{option: "workdir", needs: anyOf(command),
		text: "--workdir sends no script; put -- before a command that is on the node, as in: -- python3 train.py"},
	{option: "workdir", excludes: anyOf("file", "return", "project"),
		text: "--workdir uses the files on the node and leaves its results there, so it cannot be combined with --file, --return or --project"},
	{option: "workdir", excludes: anyOf("checkpoint"), text: "--workdir leaves its files on the node, so it cannot be combined with --checkpoint"},
	{option: "workdir", excludes: anyOf("nodes", "entrypoint", "wrap", sbatchOptions),
		text: "--workdir cannot be combined with --nodes, --entrypoint or the flags of sbatch; start the command with cd instead"},
}

// scriptConflicts depend on the script's #SBATCH lines, which may add an array or nodes. Resolve refuses them.
var scriptConflicts = []conflict{
	{option: "first-only", needs: anyOf("nodes"), text: "--first-only applies to a script on several nodes", hint: "say how many with --nodes"},
	{option: "host-network", needs: anyOf("nodes"), text: "--host-network applies to a script on several nodes",
		hint: "say how many with --nodes; a script on one node gets the network with --network"},
	{option: entryCommand, excludes: anyOf(shims), text: "--first-only and the options of sbatch need a script or a command",
		hint: "write the whole command after --, without --entrypoint"},
	{option: "jobs", needs: anyOf("array"), text: "--jobs limits the tasks of an array, so it needs --array; --cpus gives one script several CPUs"},
	{option: "preemptible", excludes: anyOf("nodes"), text: "--preemptible applies to a script on one node, so it cannot be combined with --nodes"},
	{option: "cron", excludes: anyOf("array"), text: "--cron repeats one script, so it cannot be combined with an array"},
	{option: "replicas", excludes: anyOf("array"), text: "a service cannot be an array; remove the script's --array, or --replicas"},
}

const needsReplicaRange = "--idle and --per-replica need a range of replicas, such as --replicas 0-4"

func onlyForServices(option string) conflict {
	return conflict{option: option, needs: anyOf("replicas"), text: "--" + option + " applies to a service, so it needs --replicas"}
}

func notForServices(option, why string) conflict {
	return conflict{option: "replicas", excludes: anyOf(option), text: "--replicas cannot be combined with --" + option + ": " + why}
}

// anyOf lists options of which one suffices.
func anyOf(options ...string) []string { return options }

// optionSet holds the options that are in effect.
type optionSet map[string]bool

func (s optionSet) hasAny(options []string) bool {
	return slices.ContainsFunc(options, func(option string) bool { return s[option] })
}

// refuse returns the error of the first conflict that applies, or nil.
func (s optionSet) refuse(conflicts []conflict) error {
	for _, c := range conflicts {
		isUnmet := len(c.needs) > 0 && !s.hasAny(c.needs)
		applies := s[c.option] && (isUnmet || s.hasAny(c.excludes))
		switch {
		case applies && c.hint != "":
			return cause.WithHint(errors.New(c.text), c.hint)
		case applies:
			return errors.New(c.text)
		}
	}
	return nil
}
