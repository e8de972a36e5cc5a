package jobfile

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/internal/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// gpus parses a number of GPUs or a fraction of one, and returns it in thousandths.
func (r *reader) gpus(n *yaml.Node) int {
	text, ok := r.text(n, "gpu")
	milli, err := quantity.GPUs(text)
	if ok && err != nil {
		r.fail(n, "gpu %v", err)
	}
	return milli
}

// resources parses a mapping from the names of resources to amounts.
func (r *reader) resources(n *yaml.Node) (out []protocol.Amount) {
	m := follow(n)
	if m.Kind != yaml.MappingNode || len(m.Content) > 2*protocol.MaxResources {
		r.fail(n, "resources must map at most %d names to amounts, as in {license: 1}", protocol.MaxResources)
		return nil
	}
	for i := 0; i+1 < len(m.Content); i += 2 {
		key := m.Content[i]
		a, err := quantity.Amount(follow(key).Value + "=" + follow(m.Content[i+1]).Value)
		switch {
		case err != nil:
			r.fail(key, "resources: %v", err)
		case slices.ContainsFunc(out, func(b protocol.Amount) bool { return b.Name == a.Name }):
			r.fail(key, "resources: %s is set twice", a.Name)
		default:
			out = append(out, a)
		}
	}
	return out
}

// nodes parses a list of node names or IDs.
func (r *reader) nodes(n *yaml.Node) (out []string) {
	for _, i := range r.list(n, "nodes") {
		if i.text == "" || len(i.text) > protocol.MaxName {
			r.fail(i.node, "an item of nodes must be the name or ID of a node")
		}
		out = append(out, i.text)
	}
	if len(out) > protocol.MaxLabels {
		r.fail(n, "nodes has %d items, but the limit is %d", len(out), protocol.MaxLabels)
	}
	return out
}
