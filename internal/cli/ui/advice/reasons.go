package advice

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/dataflow/ops"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/scheduler"
)

// Nodes say why a job failed, waits or was refused only as text: a signed fact and a job's state have no
// field for the cause, and earlier releases are still coordinators and workers. This file is the only
// place that interprets those texts. A text that it does not recognize costs the user only a hint.

// IsStuck reports whether a job's reason to wait needs someone to act.
func IsStuck(st node.JobStatus) bool {
	return strings.Contains(st.Waiting, scheduler.PauseRefusal) || strings.HasPrefix(st.Waiting, "no live node")
}

// dependencyFailed reports whether a job failed because a job that it waited for did not succeed.
func dependencyFailed(st node.JobStatus) bool {
	return strings.HasPrefix(st.Error, scheduler.DependencyFailed)
}

// lacksOperation reports whether a job's error comes from a node that does not know one of its operations,
// or one of their arguments.
func lacksOperation(failed string) bool {
	return strings.Contains(failed, ops.ErrUnknown.Error()) || strings.Contains(failed, "invalid arguments for operation")
}

var exitText = regexp.MustCompile(`(?s)ended with exit status (\d+)(.*)`)

// exitOf returns the exit status in a job's error and the log that follows it.
func exitOf(failed string) (status int, log string, ok bool) {
	found := exitText.FindStringSubmatch(failed)
	if found == nil {
		return 0, "", false
	}
	status, _ = strconv.Atoi(found[1]) // the pattern matches only digits
	return status, found[2], true
}

// NoCapableNode returns advice for an error text that explains why no node can run a job.
func NoCapableNode(text string) string {
	var hints []string
	for _, h := range [][2]string{
		{"exec", "native commands run on nodes started with --sandbox or --allow-exec; or use a .wasm or .go program"},
		{"no network access", "omit --network, or ask the owner of a node to start it with --sandbox-network"},
		{"function", "functions run on programs that register them"},
		{"the label", "a label must match in full, " +
			"as given to meshnode start --label (label=zone does not match zone=attic); list the labels with: meshnode peer ls"},
		{"slots", "ask for less with --cpus or --require cpu=, or start a node with more --slots"},
		{"of memory", "ask for less with --memory or --require mem=, or start a node with more --task-memory"},
		{"GPU", "ask for less with --gpus or --gpu-memory; list the GPUs with: meshnode peer ls"},
		{"the resource", "ask for less with --resource, or start a node with --resource NAME=N"},
		{"the required nodes", "a node is named by its name or its full ID; list them with: meshnode peer ls"},
		{"the role work", "invite a node with the work role: meshnode invite --roles work,store"},
	} {
		if strings.Contains(text, h[0]) {
			hints = append(hints, h[1])
		}
	}
	if len(hints) > 1 && strings.Contains(text, "exec") {
		hints = hints[1:] // other nodes allow commands, and lack something else
	}
	if len(hints) == 0 {
		return "list the live nodes with: meshnode peer ls"
	}
	return strings.Join(hints, "; ")
}
