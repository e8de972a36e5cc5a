package render

import "github.com/meshnode/meshnode/api"

// script presents one script or an array of them.
type script struct{ st api.JobStatus }

// program returns the presenter of what the scripts run: shell commands, or the items of a Python job that has
// checkpoints.
func (p script) program() presenter {
	if p.st.Commands {
		return commands(p)
	}
	return dataflow(p)
}

func (p script) summary() Summary {
	s := p.program().summary()
	if next := p.st.Schedule.Next; !next.IsZero() {
		s.NextStart = "starts " + Time(&next)
	}
	return s
}

func (p script) description(names Names) Description {
	d := p.program().description(names)
	d.Order = "by priority, fair share and submission"
	return d
}
