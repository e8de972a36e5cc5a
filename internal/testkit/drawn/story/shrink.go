package story

import "slices"

// Shrink returns the shortest story that it finds for which fails is true. It removes operations, then options and
// steps, and repeats that until nothing more can go. To end it early, let fails return false.
func Shrink(s Story, fails func(Story) bool) Story {
	sh := shrinker{best: s, fails: fails}
	for size := -1; size != len(sh.best.String()); {
		size = len(sh.best.String())
		for length := max(1, len(sh.best)/2); length > 0; length /= 2 {
			sh.removeOps(length)
		}
		for i := range sh.best {
			sh.removeOptions(i)
			sh.removeSteps(i)
		}
	}
	return sh.best
}

type shrinker struct {
	best  Story
	fails func(Story) bool
}

// try makes a candidate the best story if it fails too.
func (sh *shrinker) try(candidate Story) bool {
	if candidate.check() != nil || !sh.fails(candidate) {
		return false
	}
	sh.best = candidate
	return true
}

// removeOps tries to remove each stretch of operations. It begins at the end, where fewer others depend on them.
func (sh *shrinker) removeOps(length int) {
	for end := len(sh.best); end > 1; end -= length {
		sh.try(slices.Delete(slices.Clone(sh.best), max(1, end-length), end))
	}
}

func (sh *shrinker) removeOptions(i int) {
	for _, option := range sh.best[i].Options {
		if option.Name != Of && option.Name != To {
			sh.tryOp(i, sh.best[i].Without(option.Name))
		}
	}
}

func (sh *shrinker) removeSteps(i int) {
	for k := range slices.Backward(sh.best[i].Steps) {
		op := sh.best[i]
		op.Steps = slices.Delete(slices.Clone(op.Steps), k, k+1)
		sh.tryOp(i, op)
	}
}

func (sh *shrinker) tryOp(i int, op Op) {
	candidate := slices.Clone(sh.best)
	candidate[i] = op
	sh.try(candidate)
}
