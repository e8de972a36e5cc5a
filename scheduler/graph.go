package scheduler

import "github.com/meshnode/meshnode/protocol"

// graph says which tasks of a job read which.
type graph struct {
	stages  []protocol.Stage
	readers [][]reader // by stage: who reads it
}

// reader is a stage that reads another one.
type reader struct {
	stage  int
	offset int  // of the other's results in the list that the stage reads
	beside bool // each task reads them whole
}

func graphOf(m *protocol.Manifest) *graph {
	g := &graph{stages: m.Stages, readers: make([][]reader, len(m.Stages))}
	for s, stage := range m.Stages {
		offset := 0
		for _, from := range stage.From {
			g.readers[from] = append(g.readers[from], reader{stage: s, offset: offset})
			offset += m.Stages[from].Tasks
		}
		for _, from := range stage.Beside {
			g.readers[from] = append(g.readers[from], reader{stage: s, beside: true})
		}
	}
	return g
}

// dependencies are the tasks whose results task k reads, in order.
func (g *graph) dependencies(k protocol.Key) []protocol.Span {
	list, beside := protocol.Reads(g.stages, k)
	return append(list, beside...)
}

// dependents are the tasks that read task k's result.
func (g *graph) dependents(k protocol.Key) []protocol.Span {
	out := make([]protocol.Span, 0, len(g.readers[k.Stage]))
	for _, r := range g.readers[k.Stage] {
		stage := &g.stages[r.stage]
		n := stage.Arity()
		switch {
		case !r.beside && stage.Kind == protocol.ZipStage:
			out = append(out, protocol.Span{Stage: r.stage, From: k.Index, Count: 1})
		case r.beside || n == 0:
			out = append(out, protocol.Span{Stage: r.stage, Count: stage.Tasks})
		default:
			out = append(out, protocol.Span{Stage: r.stage, From: (r.offset + k.Index) / n, Count: 1})
		}
	}
	return out
}

// whole reports whether each of the reader's tasks reads every result of the
// stage that it reads.
func (g *graph) whole(s protocol.Span) bool { return s.Count == g.stages[s.Stage].Tasks }

func size(spans []protocol.Span) int {
	n := 0
	for _, s := range spans {
		n += s.Count
	}
	return n
}

// DataStage is the stage whose results, in order, the root joins.
func DataStage(m *protocol.Manifest) int {
	s := len(m.Stages) - 1
	for s > 0 && m.Stages[s].Kind == protocol.ConcatStage {
		s--
	}
	return s
}
