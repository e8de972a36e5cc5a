package protocol

import "slices"

// manifestExtended is the version under which some jobs have stored their results for reuse.
const manifestExtended = 6

// memoVersion returns the version of a job with Policy.Memo. A manifest's version is part of the keys of reusable
// results, and releases up to 0.6.0 chose it by the fields below. Add none: a job with a new field has no stored results.
func (m *Manifest) memoVersion() uint {
	p, need := &m.Policy, &m.Require
	switch {
	case p.JobSlots, p.NoBackups, p.Verifies(), p.Script, p.Tries > 1:
	case m.Retry != nil, len(m.After) > 0:
	case need.MilliGPUs != 0, need.GPUMemory != 0, len(need.Resources) > 0, len(need.Nodes) > 0:
	case m.HasBinary(), len(m.Content) > 0, m.Record.Defined(), m.Items > 0:
	case slices.ContainsFunc(m.Stages, func(s Stage) bool { return s.By == ByIndex }):
	default:
		return m.Version
	}
	return manifestExtended
}
