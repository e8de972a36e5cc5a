package slurm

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
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

// maxHosts bounds the expansion of a host list.
const maxHosts = 1 << 16

// Node is a member, and what it offers to one task.
type Node struct {
	Name        string
	Slots, GPUs int
	Memory      int64
	Suits       bool // it could run the task that was asked about
	Away        bool // it would not take a task now
}

// Members asks the local node which members can run a task, and returns all members.
type Members func(api.CandidateQuery) ([]Node, error)

// NodeOf describes a member of the node's answer.
func NodeOf(c api.PeerCandidate) Node {
	p := c.Peer
	n := Node{Name: p.Name, Slots: p.Slots, GPUs: len(p.GPUs), Memory: p.Memory, Suits: c.Obstacle.Passes()}
	n.Away = p.State != api.Alive || p.Draining || p.Paused
	return n
}

// suitable returns the members that could run a task.
func (m Members) suitable(q api.CandidateQuery) ([]Node, error) {
	nodes, err := m(q)
	return slices.DeleteFunc(nodes, func(n Node) bool { return !n.Suits }), err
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
func (t *Translation) place(r *request, need *protocol.Require, nodes []Node, members Members) error {
	if features := strings.FieldsFunc(r.constraint, func(c rune) bool { return c == '&' || c == ',' }); len(features) > 0 {
		labeled, err := members.suitable(api.CandidateQuery{Require: protocol.Require{Labels: features}})
		if err != nil && !errors.Is(err, api.ErrInput) { // no node has labels beyond the limits
			return err
		}
		if len(labeled) > 0 {
			need.Labels = slices.Concat(need.Labels, features)
		} else {
			t.notef("ignoring --constraint=%s, because no worker has such labels", r.constraint)
		}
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
		if n.Suits && isListed && !slices.Contains(excluded, n.Name) {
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

// offers returns how much of what a script wants each node has, the best first.
func offers(want Node, nodes []Node) (covered []Node) {
	for _, n := range nodes {
		covered = append(covered, Node{Slots: min(n.Slots, want.Slots), GPUs: min(n.GPUs, want.GPUs), Memory: min(n.Memory, want.Memory)})
	}
	slices.SortFunc(covered, func(a, b Node) int {
		return cmp.Or(cmp.Compare(b.GPUs, a.GPUs), cmp.Compare(b.Memory, a.Memory), cmp.Compare(b.Slots, a.Slots))
	})
	return covered
}

// reserve sets the resources of a task. Scripts often ask for more than a small mesh has, and still run.
func (t *Translation) reserve(a allocation, o *script.Options) {
	need := &o.Spec.Require
	want := a.each.wanted(*need)
	got := want
	best := offers(want, a.candidates)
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
