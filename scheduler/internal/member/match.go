package member

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
)

// lacks returns the reason that the node's GPUs or named resources rule out a task, or "".
func (n *Node) lacks(needs *protocol.Needs) (protocol.Lack, string) {
	switch want := alloc.RequestOf(needs).GPUs(); {
	case len(n.Has.GPUs) < want:
		return protocol.LackGPU, fmt.Sprintf("it has %s, the task needs %d", countGPUs(len(n.Has.GPUs)), want)
	case want > 0 && n.gpuMemory(want) < needs.GPUMemory:
		return protocol.LackGPU, fmt.Sprintf("it has %d MiB of GPU memory per device, the task needs %d MiB", n.gpuMemory(want)>>20, needs.GPUMemory>>20)
	}
	for _, a := range needs.Resources {
		if has := alloc.AmountOf(n.Has.Resources, a.Name); has < a.N {
			return protocol.LackResource, fmt.Sprintf("it has %d of the resource %q, the task needs %d", has, a.Name, a.N)
		}
	}
	return "", ""
}

// isAmong reports whether a list of names and IDs is empty or includes the node.
func (n *Node) isAmong(nodes []string) bool {
	isNamed := slices.Contains(nodes, n.Has.Name) && !isNodeID(n.Has.Name) // a node chooses its own name
	return len(nodes) == 0 || isNamed || slices.Contains(nodes, n.ID.String())
}

// isNodeID reports whether text is the ID of some node. A short name, such as 11, may decode as one, but holds no key.
func isNodeID(text string) bool {
	id, err := peer.Decode(text)
	if err == nil {
		_, err = id.ExtractPublicKey()
	}
	return err == nil
}

// gpuMemory returns the memory that each of the node's count largest devices has, or 0.
func (n *Node) gpuMemory(count int) int64 {
	if count == 0 || len(n.Has.GPUs) < count {
		return 0
	}
	sizes := make([]int64, len(n.Has.GPUs))
	for i, g := range n.Has.GPUs {
		sizes[i] = g.Memory
	}
	slices.Sort(sizes)
	return sizes[len(sizes)-count]
}

func countGPUs(n int) string {
	if n == 1 {
		return "1 GPU"
	}
	return fmt.Sprintf("%d GPUs", n)
}

// Fits returns how many tasks with these needs the node can run at once, in addition to those that
// have reserved the given resources.
func (n *Node) Fits(needs protocol.Needs, used protocol.Usage) int {
	return alloc.Restore(n.Has, used).Count(alloc.RequestOf(&needs), n.Slots/max(1, needs.Cores))
}

// CanLater reports whether the node could run a task once it is online and accepts work.
func (n *Node) CanLater(needs protocol.Needs) bool {
	back := Node{ID: n.ID, Has: n.Has, NoWork: n.NoWork, NoSubmit: n.NoSubmit}
	return back.Can(needs) == ""
}

// LargestOffer names the node that comes closest to a need that none of the nodes meets. It returns
// "" if each need, taken by itself, is met by some node, or if no node has the resource at all.
func LargestOffer(nodes []Node, needs protocol.Needs) string {
	type measure struct {
		need   int64
		has    func(*Node) int64
		format func(int64) string
	}
	units := func(name string) func(int64) string { return func(n int64) string { return fmt.Sprint(n, " ", name) } }
	mebibytes := func(name string) func(int64) string {
		return func(n int64) string { return fmt.Sprint(n>>20, " MiB ", name) }
	}
	gpus := alloc.RequestOf(&needs).GPUs()
	measures := []measure{
		{int64(gpus), func(n *Node) int64 { return int64(len(n.Has.GPUs)) }, func(n int64) string { return countGPUs(int(n)) }},
		{needs.GPUMemory, func(n *Node) int64 { return n.gpuMemory(gpus) }, mebibytes("of GPU memory")},
		{int64(needs.Cores), func(n *Node) int64 { return int64(n.Has.Cores) }, units("slots")},
		{needs.Memory, func(n *Node) int64 { return n.Has.Memory }, mebibytes("of memory")},
	}
	for _, a := range needs.Resources {
		measures = append(measures, measure{int64(a.N), func(n *Node) int64 { return int64(alloc.AmountOf(n.Has.Resources, a.Name)) }, units("of " + a.Name)})
	}
	fixed := protocol.Needs{Kinds: needs.Kinds, Labels: needs.Labels, Nodes: needs.Nodes} // asking for less does not change these
	for _, m := range measures {
		var best *Node
		most := int64(0)
		for i := range nodes {
			if n := &nodes[i]; n.CanLater(fixed) && m.has(n) > most {
				best, most = n, m.has(n)
			}
		}
		if best != nil && most < m.need {
			return fmt.Sprintf("the largest offer is %s, from node %s", m.format(most), cmp.Or(best.Has.Name, best.ID.String()))
		}
	}
	return ""
}

// LacksBeside returns what the node lacks for a task while other tasks hold a part of it, such as "GPUs", or "".
func (n *Node) LacksBeside(needs protocol.Needs, held []protocol.Holding) string {
	pool := alloc.New(n.Has)
	for i := range held {
		if held[i].Node == n.ID {
			pool.Take(alloc.RequestOf(&held[i].Needs))
		}
	}
	return pool.Lacks(alloc.RequestOf(&needs))
}
