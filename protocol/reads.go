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
