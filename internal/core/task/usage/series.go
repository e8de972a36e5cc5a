package usage

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
)

const (
	// MaxPoints limits the points of a Series.
	MaxPoints = 240
	// MaxStep is the longest time that one point covers.
	MaxStep = 128 * Interval
	// MaxSpan is the longest time that a Series covers, which is about 17 hours.
	MaxSpan = MaxPoints * MaxStep
)

// Series is a job's use over time, in constant space. When it is full, it joins its points in pairs. Once
// each covers MaxStep, it drops the oldest instead. The zero value is empty.
//
// Point i covers the step from start + i*step. The last point covers only the time until end.
type Series struct {
	start, end time.Time
	step       time.Duration
	sums       []api.UsagePoint // the integral over each step, in units times seconds
}

// resume starts the series at a time, unless it has points that would still be kept then.
func (s *Series) resume(at time.Time) {
	if s.step == 0 || at.Sub(s.end) >= MaxSpan {
		*s = Series{start: at, end: at, step: Interval}
	}
}

// Add adds a use that was constant from one time to another. It ignores the time before the series' start.
func (s *Series) Add(from, to time.Time, use api.UsagePoint) {
	if !to.After(from) {
		return
	}
	s.resume(from)
	s.extend(to)
	for i := max(0, int(from.Sub(s.start)/s.step)); i < len(s.sums); i++ {
		begin := s.start.Add(time.Duration(i) * s.step)
		overlap := min(to.Sub(begin), s.step) - max(from.Sub(begin), 0)
		if overlap <= 0 {
			return
		}
		s.sums[i] = plus(s.sums[i], use, overlap.Seconds())
	}
}

// extend moves the series' end to a later time.
func (s *Series) extend(to time.Time) {
	if !to.After(s.end) {
		return
	}
	s.end = to
	for s.points() > MaxPoints && s.step < MaxStep {
		s.coarsen()
	}
	if excess := s.points() - MaxPoints; excess > 0 {
		s.sums = slices.Delete(s.sums, 0, min(excess, len(s.sums)))
		s.start = s.start.Add(time.Duration(excess) * s.step)
	}
	s.sums = append(s.sums, make([]api.UsagePoint, s.points()-len(s.sums))...)
}

// points returns the number of steps that the series' time takes.
func (s *Series) points() int { return int((s.end.Sub(s.start) + s.step - 1) / s.step) }

// coarsen doubles the step.
func (s *Series) coarsen() {
	joined := make([]api.UsagePoint, (len(s.sums)+1)/2)
	for i, sum := range s.sums {
		joined[i/2] = plus(joined[i/2], sum, 1)
	}
	s.sums = joined
	s.step *= 2
}

// Means returns the mean use in each step.
func (s *Series) Means() api.UsageSeries {
	out := api.UsageSeries{Start: s.start, End: s.end, Step: s.step, Points: make([]api.UsagePoint, len(s.sums))}
	for i, sum := range s.sums {
		from, to := interval(out, i)
		out.Points[i] = plus(api.UsagePoint{}, sum, 1/to.Sub(from).Seconds())
	}
	return out
}

// interval returns the time that a point covers.
func interval(s api.UsageSeries, i int) (from, to time.Time) {
	from = s.Start.Add(time.Duration(i) * s.Step)
	return from, from.Add(min(s.Step, s.End.Sub(from)))
}

// plus returns sum + weight*p.
func plus(sum, p api.UsagePoint, weight float64) api.UsagePoint {
	return api.UsagePoint{
		CPU: sum.CPU + weight*p.CPU, Memory: sum.Memory + weight*p.Memory,
		GPU: sum.GPU + weight*p.GPU, GPUMemory: sum.GPUMemory + weight*p.GPUMemory,
	}
}

// History is what one node has measured of a job.
type History struct {
	api.UsageSeries
	GPUs    bool // the points include the use of GPUs
	Running bool // more points will follow
}

// Sum adds up the histories of several nodes. It covers at most MaxSpan. It ends with the first history that
// will continue, because the sum of any later time is not known yet.
func Sum(histories []History) api.UsageSeries {
	histories = slices.DeleteFunc(slices.Clone(histories), func(h History) bool { return len(h.Points) == 0 })
	var total Series
	if len(histories) == 0 {
		return total.Means()
	}
	end := slices.MaxFunc(histories, func(a, b History) int { return a.End.Compare(b.End) }).End
	for _, h := range histories {
		if h.Running && h.End.Before(end) {
			end = h.End
		}
	}
	histories = slices.DeleteFunc(histories, func(h History) bool { return end.Sub(h.End) >= MaxSpan })
	start := slices.MinFunc(histories, func(a, b History) int { return a.Start.Compare(b.Start) }).Start
	total.resume(start)
	total.extend(end)
	for _, h := range histories {
		for i, use := range h.Points {
			from, to := interval(h.UsageSeries, i)
			if to.After(end) {
				to = end
			}
			total.Add(from, to, use)
		}
	}
	return total.Means()
}
