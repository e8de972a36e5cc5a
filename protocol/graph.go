package protocol

// Arity is how many results, next to each other in the list that a stage reads,
// one of its tasks reads; 0 where each reads of all of them, or side by side.
func (s *Stage) Arity() int {
	switch s.Kind {
	case MapStage:
		return s.Width
	case MergeStage:
		return MergeArity
	case ConcatStage:
		return ConcatWidth
	}
	return 0
}

// Reads are the tasks whose results task k reads, in the order in which it does:
// those of the stages that it reads from, of each that it reads any of, and all
// of each stage beside. The split that a task reads is not among them.
func Reads(stages []Stage, k Key) (list, beside []Span) {
	s := &stages[k.Stage]
	n := s.Arity()
	first, offset := k.Index*n, 0 // in the list
	for _, from := range s.From {
		tasks := stages[from].Tasks
		switch {
		case s.Kind == ZipStage:
			list = append(list, Span{Stage: from, From: k.Index, Count: 1})
		case n == 0:
			list = append(list, Span{Stage: from, Count: tasks})
		default:
			if begin, end := max(first, offset), min(first+n, offset+tasks); begin < end {
				list = append(list, Span{Stage: from, From: begin - offset, Count: end - begin})
			}
		}
		offset += tasks
	}
	for _, from := range s.Beside {
		beside = append(beside, Span{Stage: from, Count: stages[from].Tasks})
	}
	return list, beside
}

// Graph says which tasks of a job read which.
type Graph struct {
	stages  []Stage
	readers [][]reader // by stage: who reads it
}

// reader is a stage that reads another one.
type reader struct {
	stage  int
	offset int  // of the other's results in the list that the stage reads
	beside bool // each task reads them whole
}

// GraphOf returns the graph of a manifest that has been checked.
func GraphOf(m *Manifest) *Graph {
	g := &Graph{stages: m.Stages, readers: make([][]reader, len(m.Stages))}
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

// Dependencies are the tasks whose results task k reads, in order.
func (g *Graph) Dependencies(k Key) []Span {
	list, beside := Reads(g.stages, k)
	return append(list, beside...)
}

// Dependents are the tasks that read task k's result.
func (g *Graph) Dependents(k Key) []Span {
	out := make([]Span, 0, len(g.readers[k.Stage]))
	for _, r := range g.readers[k.Stage] {
		stage := &g.stages[r.stage]
		n := stage.Arity()
		switch {
		case !r.beside && stage.Kind == ZipStage:
			out = append(out, Span{Stage: r.stage, From: k.Index, Count: 1})
		case r.beside || n == 0:
			out = append(out, Span{Stage: r.stage, Count: stage.Tasks})
		default:
			out = append(out, Span{Stage: r.stage, From: (r.offset + k.Index) / n, Count: 1})
		}
	}
	return out
}
