package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/spelling"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/help"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// maxSuggestions is the number of commands that an error suggests. More would not help to choose.
const maxSuggestions = 3

// synonym translates the words that users of Docker, Kubernetes, Slurm, Ray and similar tools type.
type synonym struct {
	below    string // the command that they follow; "" for meshnode itself
	words    string // separated by spaces
	commands string // their paths without "meshnode", separated by commas
	hint     string
}

// synonyms omits the names of our own subcommands, such as logs, which are found without it.
var synonyms = []synonym{
	{words: "ps jobs queue squeue sacct qstat bjobs tasks pods history", commands: "job ls"},
	{words: "list", commands: "job ls,peer ls,ls"},
	{words: "log tail attach", commands: "job logs"},
	{words: "kill scancel qdel bkill abort", commands: "job cancel"},
	{words: "delete remove", commands: "job rm,rm,member remove"},
	{words: "describe inspect scontrol seff", commands: "job status,job explain"},
	{words: "results output", commands: "job result"},
	{words: "sbatch qsub bsub batch apply launch", commands: "submit"},
	{words: "srun", commands: "submit --wait,shell"},
	{words: "salloc bash sh", commands: "shell"},
	{words: "exec", commands: "ssh,submit --wait", hint: "ssh runs a command inside a running job, and submit runs it as a new job"},
	{words: "python python3 pool", commands: "submit", hint: "run a script with: meshnode submit --wait SCRIPT.py; in Python, use: from meshnode import Pool"},
	{words: "parallel xargs map foreach", commands: "each"},
	{words: "serve deploy", commands: "submit --replicas"},
	{words: "cron schedule", commands: "submit --cron"},
	{words: "docker pull image images", commands: "submit --image"},
	{words: "scp sftp rsync", commands: "ssh-config", hint: "with that configuration, scp, sftp and rsync reach a running job as JOB.mesh"},
	{words: "port-forward tunnel", commands: "forward"},
	{words: "node nodes sinfo hosts workers machines cluster", commands: "peer ls"},
	{words: "up init create", commands: "start"},
	{words: "down shutdown", commands: "stop"},
	{words: "upgrade update reload", commands: "restart", hint: "replace the program, and then restart the node, which keeps its scripts"},
	{words: "trash", commands: "fs trash"},
	{words: "restore undelete undo", commands: "fs restore"},
	{words: "leave", commands: "drain"},
	{words: "cordon", commands: "pause"},
	{words: "uncordon", commands: "resume"},
	{words: "token", commands: "invite"},
	{words: "info", commands: "status"},
	{words: "stats monitor", commands: "top"},
	{words: "dashboard web", commands: "ui"},
	{words: "upload push", commands: "put"},
	{words: "download", commands: "get"},
	{below: "job", words: "ps", commands: "job ls"},
	{below: "job", words: "kill stop abort", commands: "job cancel"},
	{below: "job", words: "delete remove", commands: "job rm"},
	{below: "job", words: "describe inspect info show", commands: "job status,job explain"},
	{below: "job", words: "get output", commands: "job result"},
	{below: "job", words: "tail attach", commands: "job logs"},
	{below: "job", words: "exec", commands: "ssh"},
	{below: "job", words: "run create start", commands: "submit"},
	{below: "job", words: "restart rerun requeue", commands: "job retry"},
	{below: "peer", words: "rm remove", commands: "member remove"},
	{below: "peer", words: "status", commands: "peer ls"},
	{below: "kv", words: "set", commands: "kv put"},
	{below: "service", words: "ls list", commands: "job ls"},
}

// unknownCommand returns the usage error for a word that is no subcommand of parent.
func unknownCommand(parent *cobra.Command, word string) error {
	err := fmt.Errorf("unknown command %q for %s", word, parent.CommandPath())
	paths, hint := suggest(parent, word)
	if len(paths) > 0 {
		err = fmt.Errorf("%w; did you mean %s?", err, strings.Join(paths, " or "))
	}
	err = clierr.Usage(parent, err)
	if hint != "" {
		return cause.WithHint(err, hint)
	}
	return err
}

// suggest returns the commands that a user may have meant by a word after parent, and perhaps a hint.
func suggest(parent *cobra.Command, word string) (paths []string, hint string) {
	root, lower := parent.Root(), strings.ToLower(word)
	for _, s := range synonyms {
		follows := strings.TrimSpace(root.Name()+" "+s.below) == parent.CommandPath()
		if follows && slices.Contains(strings.Fields(s.words), lower) {
			inRoot := func(path string) string { return root.Name() + " " + path }
			return render.Map(strings.Split(s.commands, ","), inRoot), s.hint
		}
	}
	if hint = advice.ForProgram(word); hint != "" && parent == root {
		return nil, hint
	}
	found := commandsNamed(parent, lower)
	if len(found) == 0 {
		found = commandsNamed(root, lower)
		found = slices.DeleteFunc(found, func(cmd *cobra.Command) bool { return cmd.Parent() != root })
	}
	if len(found) == 0 {
		found = commandsLike(parent, lower)
	}
	return render.Map(found[:min(len(found), maxSuggestions)], (*cobra.Command).CommandPath), ""
}

// commandsNamed returns the subcommand of parent with a name, or else the commands of that name further below.
func commandsNamed(parent *cobra.Command, name string) []*cobra.Command {
	var found []*cobra.Command
	for _, child := range help.Subcommands(parent) {
		if child.Name() == name || child.HasAlias(name) {
			return []*cobra.Command{child}
		}
		found = append(found, commandsNamed(child, name)...)
	}
	return found
}

// commandsLike returns the subcommands of parent that word misspells or abbreviates with the fewest errors.
func commandsLike(parent *cobra.Command, word string) []*cobra.Command {
	const fragment = 3 // the fewest letters that mean something, and that may hold one error
	var found []*cobra.Command
	least := max(1, len(word)/fragment)
	for _, child := range help.Subcommands(parent) {
		mistakes := spelling.Distance(word, child.Name())
		if len(word) >= fragment && strings.HasPrefix(child.Name(), word) {
			mistakes = 1
		}
		if mistakes > least {
			continue
		}
		if mistakes < least {
			found = nil
		}
		found = append(found, child)
		least = mistakes
	}
	return found
}
