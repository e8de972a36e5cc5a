package advice

import (
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// IsStuck reports whether a job's reason to wait needs someone to act.
func IsStuck(st api.JobStatus) bool {
	return st.Cause == protocol.CauseNoNode
}

// remedies has the advice for each thing that nodes can lack, in the order in which it is given.
var remedies = []struct {
	lack protocol.Lack
	hint string
}{
	{protocol.LackExec, "native commands run on nodes started with --sandbox or --allow-exec; or use a .wasm or .go program"},
	{protocol.LackNetwork, "omit --network or --host-network, or ask the owner of a node to start it with --sandbox-network"},
	{protocol.LackFunction, "functions run on programs that register them"},
	{protocol.LackLabel, "a label must match in full, " +
		"as given to meshnode start --label (label=zone does not match zone=attic); list the labels with: meshnode peer ls"},
	{protocol.LackSlots, "ask for less with --cpus or --require cpu=, or start a node with more --slots"},
	{protocol.LackMemory, "ask for less with --memory or --require mem=, or start a node with more --task-memory"},
	{protocol.LackGPU, "ask for less with --gpus or --gpu-memory; list the GPUs with: meshnode peer ls"},
	{protocol.LackResource, "ask for less with --resource, or start a node with --resource NAME=N"},
	{protocol.LackName, "a node is named by its name or its full ID; list them with: meshnode peer ls"},
	{protocol.LackWorkRole, "invite a node with the work role: meshnode invite --roles work,store"},
}

// NoCapableNode returns advice for a job that no node can run.
func NoCapableNode(lacks []protocol.Lack) string {
	// A node without the work role is not meant to run jobs, so what a worker lacks is the remedy.
	isOfLaptop := func(l protocol.Lack) bool { return l == protocol.LackWorkRole }
	if ofWorkers := slices.DeleteFunc(slices.Clone(lacks), isOfLaptop); len(ofWorkers) > 0 {
		lacks = ofWorkers
	}

	var hints []string
	for _, r := range remedies {
		if slices.Contains(lacks, r.lack) {
			hints = append(hints, r.hint)
		}
	}
	lacksMore := len(hints) > 1 || slices.Contains(lacks, protocol.LackOther)
	if lacksMore && slices.Contains(lacks, protocol.LackExec) {
		hints = hints[1:] // other nodes allow commands, and lack something else
	}
	if len(hints) == 0 {
		return "fix the reason given for a worker, for example by updating it; list the live nodes and their versions with: meshnode peer ls"
	}
	return strings.Join(hints, "; ")
}
