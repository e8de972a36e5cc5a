package sbatch

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/sorting"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

// maxHosts bounds the expansion of a host list.
const maxHosts = 1 << 16

// Node is a member, and what it offers to one task. One that runs no commands has no slots.
type Node struct {
	ID, Name    string
	Labels      []string
	Slots, GPUs int
	Memory      int64
	NoNetwork   bool // its tasks cannot have the network
	Away        bool // it would not take a task now
	Outdated    bool // see api.Peer
}

// NodeOf describes what a peer offers to commands.
func NodeOf(p api.Peer) Node {
	n := Node{ID: p.ID.String(), Name: p.Name, Labels: slices.Concat(p.Labels, p.Platform, p.Capabilities)}
	n.Away = p.State != api.Alive || p.Draining || p.Paused
	isOldSelf := p.Self && !protocol.ByLabels(p.Capabilities).Has(protocol.FeatureSchedules) // such a node marks no peer
	n.Outdated = p.Outdated || isOldSelf
	n.NoNetwork = p.Sandbox && !p.SandboxNetwork
	if slices.Contains(p.Kinds, protocol.Exec) && p.Memory > 0 {
		n.Slots = p.Slots
		n.GPUs = len(p.GPUs)
		n.Memory = p.Memory
	}
	return n
}

// Suits reports whether the node runs commands, and has the name and the labels that a job requires.
func (n Node) Suits(need protocol.Require) bool {
	isNamed := len(need.Nodes) == 0 || slices.Contains(need.Nodes, n.Name) || slices.Contains(need.Nodes, n.ID)
	return n.Slots > 0 && isNamed && n.hasLabels(need.Labels)
}

func (n Node) hasLabels(labels []string) bool {
	return !slices.ContainsFunc(labels, func(label string) bool { return !slices.Contains(n.Labels, label) })
}

var (
	hostItem  = regexp.MustCompile(`(?:[^,\s\[]|\[[^\]]*\]?)+`)
	hostRange = regexp.MustCompile(`^(\d{1,9})(?:-(\d{1,9}))?$`)

	errHostList = errors.New("it is not a list of hosts such as a,b[1-3,7]")
)

// parseHosts expands a list of hosts. A list with a slash names a file that contains one.
func parseHosts(list string) ([]string, error) {
	if strings.Contains(list, "/") {
		return readHosts(list)
	}
	return expandHosts(list)
}

func readHosts(file string) ([]string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return expandHosts(string(text))
}

func expandHosts(list string) (hosts []string, err error) {
	pending := hostItem.FindAllString(list, -1)
	for ; len(pending) > 0; pending = pending[1:] {
		prefix, rest, hasRanges := strings.Cut(pending[0], "[")
		if !hasRanges {
			hosts = append(hosts, prefix)
			continue
		}
		ranges, suffix, isClosed := strings.Cut(rest, "]")
		for item := range strings.SplitSeq(ranges, ",") {
			m := hostRange.FindStringSubmatch(item)
			if m == nil || !isClosed {
				return nil, errHostList
			}
			first, _ := strconv.Atoi(m[1]) // the pattern admits only numbers
			last, _ := strconv.Atoi(cmp.Or(m[2], m[1]))
			if last < first || len(hosts)+len(pending)+last-first > maxHosts {
				return nil, errHostList
			}
			for i := first; i <= last; i++ {
				pending = append(pending, fmt.Sprintf("%s%0*d%s", prefix, len(m[1]), i, suffix))
			}
		}
	}
	return hosts, nil
}

// place restricts a job to the nodes that the script selects. Names and features that the mesh does not
// have belong to the script's cluster, and are ignored.
func (t *Translation) place(r *request, need *protocol.Require, nodes []Node) error {
	features := strings.FieldsFunc(r.constraint, func(c rune) bool { return c == '&' || c == ',' })
	if slices.ContainsFunc(nodes, func(n Node) bool { return n.Slots > 0 && n.hasLabels(features) }) {
		need.Labels = slices.Concat(need.Labels, features)
	} else if len(features) > 0 {
		t.notef("ignoring --constraint=%s, because no worker has such labels", r.constraint)
	}
	if len(need.Nodes) > 0 { // --require wins
		return nil
	}
	listed := t.knownHosts("--nodelist", r.listed, nodes)
	excluded := t.knownHosts("--exclude", r.excluded, nodes)
	if len(listed)+len(excluded) == 0 {
		return nil
	}
	for _, n := range nodes {
		isListed := len(listed) == 0 || slices.Contains(listed, n.Name)
		if n.Slots > 0 && isListed && !slices.Contains(excluded, n.Name) {
			need.Nodes = append(need.Nodes, n.Name)
		}
	}
	slices.Sort(need.Nodes)
	need.Nodes = slices.Compact(need.Nodes)
	if len(need.Nodes) == 0 {
		return errors.New("--nodelist and --exclude leave no node that runs commands; see the nodes with: meshnode peer ls")
	}
	if len(need.Nodes) > protocol.MaxLabels {
		t.notef("the job uses only %d of the %d nodes that it may use", protocol.MaxLabels, len(need.Nodes))
		need.Nodes = need.Nodes[:protocol.MaxLabels]
	}
	return nil
}

// knownHosts returns those hosts of an option that are members.
func (t *Translation) knownHosts(option string, hosts []string, nodes []Node) (known []string) {
	for _, n := range nodes {
		if slices.Contains(hosts, n.Name) {
			known = append(known, n.Name)
		}
	}
	if len(known) == 0 && len(hosts) > 0 {
		t.notef("ignoring %s, because it names no node of this mesh", option)
	}
	return known
}

// wanted returns the resources that a script asks of each node.
func (r *request) wanted(need protocol.Require) Node {
	want := Node{Slots: r.slots(), GPUs: r.allGPUs()}
	slots := min(cmp.Or(need.Cores, want.Slots), protocol.MaxCores)
	want.Memory = cmp.Or(r.memory, r.cpuMemory*int64(slots), r.gpuMemory*int64(min(want.GPUs, protocol.MaxCores)))
	return want
}

// offers returns how much of what a script wants each suitable node has, the best first.
func offers(want Node, need protocol.Require, nodes []Node) (covered []Node) {
	for _, n := range nodes {
		if n.Suits(need) {
			covered = append(covered, Node{Slots: min(n.Slots, want.Slots), GPUs: min(n.GPUs, want.GPUs), Memory: min(n.Memory, want.Memory)})
		}
	}
	sorting.By(covered, func(a, b Node) int {
		return cmp.Or(cmp.Compare(b.GPUs, a.GPUs), cmp.Compare(b.Memory, a.Memory), cmp.Compare(b.Slots, a.Slots))
	})
	return covered
}

// reserve sets the resources of a task. Scripts often ask for more than a small mesh has, and still run.
func (t *Translation) reserve(a allocation, o *script.Options) {
	need := &o.Spec.Require
	want := a.each.wanted(*need)
	got := want
	best := offers(want, *need, a.candidates)
	for _, n := range best[:min(len(best), a.nodes)] {
		got = Node{Slots: min(got.Slots, n.Slots), GPUs: min(got.GPUs, n.GPUs), Memory: min(got.Memory, n.Memory)}
	}
	if need.Cores == 0 && want.Slots > 1 {
		need.Cores = got.Slots
		if got.Slots < want.Slots {
			t.Problems = append(t.Problems, a.shortfall(want.Slots, "CPUs", got.Slots))
		}
	}
	if need.MilliGPUs == 0 && need.GPUMemory == 0 {
		need.MilliGPUs = got.GPUs * protocol.WholeGPU
		if got.GPUs < want.GPUs {
			t.Problems = append(t.Problems, a.shortfall(want.GPUs, "of the GPUs", got.GPUs))
		}
	}
	if o.Spec.Memory == 0 && need.Memory == 0 {
		o.Spec.Memory = got.Memory
		if got.Memory < want.Memory {
			t.Problems = append(t.Problems, a.shortfall(quantity.FormatBytes(want.Memory), "of memory", quantity.FormatBytes(got.Memory)))
		}
	}
}
