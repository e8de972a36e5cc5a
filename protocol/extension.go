package protocol

import "slices"

// Nodes that know only the original kinds of facts refuse a whole Done if it has another kind, but
// they ignore unknown fields. Newer kinds, called extensions, therefore travel in fields of their
// own. An extension must be safe to miss, because such a node neither stores nor forwards it.

var originalKinds = []FactKind{Committed, FailedRun, Stopped, Sampled, Final, Failed, Cancelled}

// known reports whether this release understands facts of kind k.
func (k FactKind) known() bool { return k == FailedRun || k == Lost || slices.Contains(JobFacts(), k) }

// Extension reports whether k is a kind that older nodes do not understand.
func (k FactKind) Extension() bool { return k.known() && !slices.Contains(originalKinds, k) }

// isExtension reports whether a fact, which need not be valid, is an extension.
func isExtension(s Signed) bool {
	var head struct {
		Kind FactKind `cbor:"2,keyasint"`
	}
	return Decode(s.Body, &head) == nil && head.Kind.Extension()
}

// splitFacts returns m as it is sent, with its extensions apart from the other facts.
func (m *Done) splitFacts() *Done {
	if !slices.ContainsFunc(m.Facts, isExtension) {
		return m
	}
	out := &Done{Job: m.Job, Number: m.Number, Receipts: m.Receipts}
	for _, f := range m.Facts {
		if isExtension(f) {
			out.Extensions = append(out.Extensions, f)
		} else {
			out.Facts = append(out.Facts, f)
		}
	}
	return out
}

// joinFacts reverses splitFacts. It skips the kinds of later releases.
func (m *Done) joinFacts() {
	for _, f := range m.Extensions {
		if isExtension(f) {
			m.Facts = append(m.Facts, f)
		}
	}
	m.Extensions = nil
}
