package story

import "slices"

// Pair is two different features, in alphabetical order.
//
// The options and steps of jobs meet each other only in one job, or in jobs that continue each other. Any other
// feature meets the jobs that it concerns or that are open, what has happened to those jobs, the faults that last, and
// the options of the mesh's nodes.
type Pair [2]Word

func pairOf(a, b Word) Pair { return Pair{min(a, b), max(a, b)} }

// isDetail reports whether a word describes a job.
func isDetail(w Word) bool {
	return slices.Contains(jobOptions, w) || slices.Contains(retryOptions, w) || slices.Contains(steps, w)
}

// Meet returns the pairs that meet in an operation. It has some words of its own, including those of the jobs that it
// continues, and others are around it.
func Meet(own, around []Word) (pairs []Pair) {
	for _, a := range own {
		for _, b := range own {
			if a < b {
				pairs = append(pairs, pairOf(a, b))
			}
		}
		for _, b := range around {
			bothDescribeJobs := isDetail(a) && isDetail(b)
			if a != b && !bothDescribeJobs {
				pairs = append(pairs, pairOf(a, b))
			}
		}
	}
	return pairs
}

// Conflicts returns the pairs of an operation's words that cannot be combined. Only they meet in its refusal.
func (o Op) Conflicts() (pairs []Pair) {
	for _, conflict := range conflicts {
		if hasBoth(o.Words(), [][2]Word{conflict}) {
			pairs = append(pairs, pairOf(conflict[0], conflict[1]))
		}
	}
	return pairs
}

// Pairs returns all pairs of a driver's features, except for the options that are never drawn together.
func (d Driver) Pairs() (pairs []Pair) {
	features := d.Features()
	slices.Sort(features)
	for i, a := range features {
		for _, b := range features[i+1:] {
			if !hasBoth([]Word{a, b}, exclusive) {
				pairs = append(pairs, pairOf(a, b))
			}
		}
	}
	return pairs
}
