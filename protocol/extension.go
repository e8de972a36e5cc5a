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

// splitFacts returns d as it is sent, with its extensions apart from the other facts.
func (d *Done) splitFacts() *Done {
	if !slices.ContainsFunc(d.Facts, isExtension) {
		return d
	}
	out := &Done{Job: d.Job, Number: d.Number, Receipts: d.Receipts}
	for _, f := range d.Facts {
		if isExtension(f) {
			out.Extensions = append(out.Extensions, f)
		} else {
			out.Facts = append(out.Facts, f)
		}
	}
	return out
}

// joinFacts reverses splitFacts. It skips the kinds of later releases.
func (d *Done) joinFacts() {
	for _, f := range d.Extensions {
		if isExtension(f) {
			d.Facts = append(d.Facts, f)
		}
	}
	d.Extensions = nil
}
