package api

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Kind returns the job's kind.
func (s JobStatus) Kind() protocol.Kind {
	signs := protocol.KindSigns{Replicas: s.Service != nil, Repeats: s.Schedule.Repeats(), Script: s.Policy.Script, Commands: s.Commands}
	return signs.Kind()
}

// Kind returns the kind of the job that the spec asks for.
func (s *JobSpec) Kind() protocol.Kind {
	commands := slices.ContainsFunc(s.Programs(), func(p *ProgramSpec) bool { return p.Errands })
	signs := protocol.KindSigns{Replicas: !s.Service.IsZero(), Repeats: s.Schedule.Repeats(), Script: s.Policy.Script, Commands: commands}
	return signs.Kind()
}
