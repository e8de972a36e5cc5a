package jobfile

import (
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// settleInputs sets the input options that depend on how later stages use the data.
func (c *compiler) settleInputs() {
	// parsed holds the stages whose output a built-in operation parses as lines. sampled holds those
	// whose split boundaries affect a sample.
	parsed, sampled := map[string]bool{}, map[string]bool{}
	for i := len(c.out) - 1; i >= 0; i-- {
		s := &c.out[i]
		parses := parsed[s.Name] || s.Combine != nil && parsesLines(*s.Combine)
		if len(s.Steps) > 0 {
			parses = parsesLines(s.Steps[0])
		}
		samples := sampled[s.Name] || slices.ContainsFunc(s.Steps, func(p api.ProgramSpec) bool {
			return p.Kind == protocol.Builtin && p.Func == "sample"
		})
		for _, name := range s.From {
			parsed[name], sampled[name] = parsed[name] || parses, sampled[name] || samples
		}
		if slices.ContainsFunc(s.Steps, func(p api.ProgramSpec) bool { return p.Kind == protocol.Builtin && p.Func == "lookup" }) {
			for _, name := range s.Beside {
				parsed[name] = true
			}
		}
		s.TextOnly = s.TextOnly && parses // the user's own programs may read binary files
		s.PortableSplits = samples && len(s.Inputs) > 0
	}
}

func parsesLines(p api.ProgramSpec) bool { return p.Kind == protocol.Builtin && p.Func != "cat" }
