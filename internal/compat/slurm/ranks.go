package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
	"github.com/meshnode/meshnode/protocol"
)

// nodeRange is how many nodes a script asks for. The zero value is one.
type nodeRange struct{ least, most int }

// parseNodes parses MIN[-MAX].
func parseNodes(text string) (nodeRange, error) {
	first, last, isRange := strings.Cut(text, "-")
	if !isRange {
		last = first
	}
	least, badFirst := parseCount(first)
	most, badLast := parseCount(last)
	if badFirst != nil || badLast != nil || most < least {
		return nodeRange{}, errors.New("it is not a number of nodes such as 2, or a range such as 2-4")
	}
	return nodeRange{least, most}, nil
}

// onEachOf returns the part of a request that falls to each of some nodes.
func (r request) onEachOf(nodes int) *request {
	share := func(all int) int { return (all + nodes - 1) / nodes }
	if r.gpusInAll {
		r.gpus = share(r.gpus)
	}
	r.tasks = cmp.Or(share(r.tasksInAll), r.tasksPerNode, r.gpuTasks*r.gpus)
	return &r
}

// allocation is the room that a script gets.
type allocation struct {
	nodes      int      // at least 1
	each       *request // what the script asks of each of them
	candidates []Node   // the members that may be among them
}

// shortfall tells the user that the script gets less of a resource than it wants.
func (a allocation) shortfall(want any, resource string, got any) string {
	if a.nodes > 1 {
		return fmt.Sprintf("the script asks for %v %s on each node, but gets %v, because too few nodes that suit it have more", want, resource, got)
	}
	return fmt.Sprintf("the script asks for %v %s, but gets %v, because no node that suits it has more", want, resource, got)
}

// spread gives a job as many of the nodes that it asks for as the mesh has. A job on one node has no ranks.
func (t *Translation) spread(r *request, o *script.Options, members Members) (allocation, error) {
	need := o.Spec.Require
	suitable, err := members.suitable(api.CandidateQuery{Require: protocol.Require{Nodes: need.Nodes, Labels: need.Labels}})
	single := allocation{nodes: 1, each: r, candidates: suitable}
	if err != nil || r.nodes.most == 0 {
		return single, err
	}
	most := min(r.nodes.most, cmp.Or(r.tasksInAll, r.nodes.most))
	able, err := ableNodes(o, members)
	if err != nil {
		return single, err
	}
	count := min(most, len(able), protocol.MaxRanks)
	for count > 1 && !haveAsMuch(r.onEachOf(count), o.Spec.Require, able, count, suitable) {
		count--
	}
	reason := "no more nodes of this release suit it"
	if program := o.MachineProgram(); program != "" && !o.Spec.Ranks.HostNetwork {
		count, reason = 1, "it mentions "+program+", which needs --host-network on several nodes"
	} else if file := commonAppend(t.Script); file != "" {
		count, reason = 1, "its tasks append to "+file+", and nodes share files only before and after a step"
	} else if file := sharedOutside(t.Script, o.Spec.Require.Mounts); file != "" {
		count, reason = 1, "its tasks seem to write to "+file+", and nodes share only the working directory"
	}
	if count = max(1, count); count < min(r.nodes.least, most) {
		t.problemf("%s cannot be honored: the script runs on %s, because %s", t.nodesOption, nodesText(count), reason)
	}
	if count == 1 {
		o.Spec.Require.Network = o.Spec.Require.Network || o.Spec.Ranks.HostNetwork
		o.Spec.Ranks = protocol.Ranks{}
		return single, nil
	}
	o.Spec.Ranks.Nodes = count
	o.Spec.Ranks.FirstOnly = true
	t.notef("the script runs on the first of %d nodes, and starts processes on the others with srun, mpirun or ssh", count)
	return allocation{nodes: count, each: r.onEachOf(count), candidates: able}, nil
}

// preparePlainRanks handles a job on several nodes that is not a Slurm script. With FirstOnly, it shares the
// working directory as one does.
func (t *Translation) preparePlainRanks(o *script.Options) error {
	nodes := o.Spec.Ranks.Nodes
	if nodes < 2 {
		return nil
	}
	if o.Spec.Ranks.FirstOnly {
		o.Adapt = func(e *shellcmd.Command, _ int) { e.Command = shellcmd.AfterShims(e.Command, nodes) }
		return t.sendShims(o, nodes)
	}
	if i := slices.IndexFunc(mpiLaunchers, shelltext.Parse(t.Script).Mentions); i >= 0 {
		t.problemf("the script runs on each of %d nodes, so its %s would start the whole MPI job %[1]d times; add --first-only", nodes, mpiLaunchers[i])
	}
	return nil
}

var (
	stepCode = regexp.MustCompile(`(?m)^[^#\n]*\b(?:srun|mpirun|mpiexec)\b.*sh +-\w*c +('[^']*'|"(?:\\.|[^"\\])*")`)
	appendTo = regexp.MustCompile(`(?:>>|\btee +-a) *([^\s;|&]+)`)
	// ownFile matches the names of files that are probably one task's or one node's.
	ownFile = regexp.MustCompile(`PROCID|NODEID|NODENAME|RANK|hostname|TMPDIR|/dev/|/tmp/`)
)

// commonAppend returns a file to which the shell code of a step visibly appends in all tasks, or "". On several
// nodes, such a step would fail.
func commonAppend(text string) string {
	for _, step := range stepCode.FindAllStringSubmatch(text, -1) {
		for _, m := range appendTo.FindAllStringSubmatch(step[1], -1) {
			if !ownFile.MatchString(m[1]) {
				return strings.Trim(m[1], `'"\`)
			}
		}
	}
	return ""
}

func nodesText(count int) string {
	if count == 1 {
		return "one node"
	}
	return strconv.Itoa(count) + " nodes"
}

// ableNodes returns the nodes that could run a rank of a job now, with what submit's own options ask for.
func ableNodes(o *script.Options, members Members) ([]Node, error) {
	q := api.CandidateQuery{Require: o.Spec.Require, Ranks: protocol.Ranks{Nodes: 2, HostNetwork: o.Spec.Ranks.HostNetwork}}
	q.Require.Network = q.Require.Network || q.Ranks.HostNetwork
	q.Require.Memory = max(q.Require.Memory, o.Spec.Memory)
	nodes, err := members.suitable(q)
	return slices.DeleteFunc(nodes, func(n Node) bool { return n.Away }), err
}

// haveAsMuch reports whether count of the able nodes offer a script as many GPUs and as much memory as the best of
// all does. Fewer CPUs only slow it down, but less of those could make it fail where one node would do.
func haveAsMuch(r *request, need protocol.Require, able []Node, count int, all []Node) bool {
	want := r.wanted(need)
	best, last := offers(want, slices.Concat(all, able))[0], offers(want, able)[count-1]
	return last.GPUs == best.GPUs && last.Memory >= best.Memory
}

// distribution formats how many things each node gets if the first get the remainder, as in "3(x2),2".
func distribution(things, nodes int) string {
	var groups []string
	add := func(each, nodes int) {
		if nodes == 1 {
			groups = append(groups, strconv.Itoa(each))
		} else if nodes > 1 {
			groups = append(groups, fmt.Sprintf("%d(x%d)", each, nodes))
		}
	}
	add(things/nodes+1, things%nodes)
	add(things/nodes, nodes-things%nodes)
	return strings.Join(groups, ",")
}
