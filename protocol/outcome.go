package protocol

import (
	"slices"
	"time"
)

// Outcome is what a worker reports about a run that produced a result.
//
// A signed receipt is an array of fixed length, which earlier releases reject if it grows. An
// outcome therefore travels in the receipt's control counters. This file has the only code that
// converts between the two.
type Outcome struct {
	// FailedItems counts the run's shell commands, or items of a durable Python job, that failed.
	// They do not fail the run, because each failure is part of its result.
	FailedItems int
	Skipped     bool  // the program failed, and the result is empty; see Policy.KeepGoing
	Reused      bool  // an earlier job computed the result; see Policy.Memo
	Read        int64 // the stored size of the input; zero if the job has no shuffle
	// PeakMemory and CPUTime are reported only for a script.
	PeakMemory int64
	CPUTime    time.Duration
	// Portable means that the worker is a portable node. It is reported only for a job that merges.
	Portable bool
	// Fetching is how long the run waited for its input. Short waits are not reported.
	Fetching time.Duration
	// Output is reported only for a command or a script, whose result is a report with timings.
	Output Fingerprint
}

func peakMemory(n int64) Counter { return Counter{Group: controlGroup, Name: "peak memory", N: n} }
func cpuTime(n int64) Counter    { return Counter{Group: controlGroup, Name: "CPU nanoseconds", N: n} }
func fetchTime(n int64) Counter  { return Counter{Group: controlGroup, Name: "fetch nanoseconds", N: n} }
func outputHash(n int64) Counter { return Counter{Group: controlGroup, Name: "output", N: n} }
func portableRuns() Counter      { return Counter{Group: controlGroup, Name: "portable", N: 1} }

// IsMeasure reports whether c is a worker's measurement of a run, rather than a count of events.
func (c Counter) IsMeasure() bool {
	switch c {
	case BytesRead(c.N), peakMemory(c.N), cpuTime(c.N), fetchTime(c.N), outputHash(c.N), portableRuns():
		return true
	}
	return false
}

// Outcome returns the outcome of the run.
func (r *Receipt) Outcome() Outcome { return outcomeIn(r.Counters) }

// Outcome returns the outcome of the run, which is zero if the run failed.
func (r *TaskRun) Outcome() Outcome { return outcomeIn(r.Counters) }

// AddOutcome adds o to the receipt's outcome. It may drop counters of programs to make room.
func (r *Receipt) AddOutcome(o Outcome) {
	add := func(c Counter, applies bool) {
		if applies {
			r.Counters, _ = AddCounter(r.Counters, c) // a control counter always fits
		}
	}
	add(FailedCommands(o.FailedItems), o.FailedItems > 0)
	add(SkippedTasks(), o.Skipped)
	add(ReusedTasks(), o.Reused)
	add(BytesRead(o.Read), o.Read > 0)
	add(peakMemory(o.PeakMemory), o.PeakMemory > 0)
	add(cpuTime(int64(o.CPUTime)), o.CPUTime > 0)
	add(portableRuns(), o.Portable)
	add(outputHash(int64(o.Output)), o.Output != 0)

	// Timing must not decide which of a program's counters are kept. Reused and Portable may be added later.
	const addedLater = 2
	add(fetchTime(int64(o.Fetching)), o.Fetching > 0 && len(r.Counters) < MaxCounters-addedLater)
}

func outcomeIn(counters []Counter) Outcome {
	return Outcome{
		FailedItems: CountedFailed(counters), Skipped: slices.Contains(counters, SkippedTasks()),
		Reused: IsReused(counters), Read: CountedRead(counters),
		PeakMemory: counted(counters, peakMemory(0)), CPUTime: time.Duration(counted(counters, cpuTime(0))),
		Portable: slices.Contains(counters, portableRuns()), Fetching: time.Duration(counted(counters, fetchTime(0))),
		Output: Fingerprint(counted(counters, outputHash(0))),
	}
}

// FailedCommands returns the counter for Outcome.FailedItems.
func FailedCommands(n int) Counter {
	return Counter{Group: controlGroup, Name: "failed commands", N: int64(n)}
}

// SkippedTasks returns the counter for Outcome.Skipped.
func SkippedTasks() Counter { return Counter{Group: controlGroup, Name: "failed tasks", N: 1} }

// ReusedTasks returns the counter for Outcome.Reused.
func ReusedTasks() Counter { return Counter{Group: controlGroup, Name: "reused tasks", N: 1} }

// BytesRead returns the counter for Outcome.Read.
func BytesRead(n int64) Counter { return Counter{Group: controlGroup, Name: "bytes read", N: n} }

// CountedFailed returns Outcome.FailedItems from a run's counters.
func CountedFailed(counters []Counter) int { return int(counted(counters, FailedCommands(0))) }

// IsReused returns Outcome.Reused from a run's counters.
func IsReused(counters []Counter) bool { return slices.Contains(counters, ReusedTasks()) }

// CountedRead returns Outcome.Read from a run's counters.
func CountedRead(counters []Counter) int64 { return counted(counters, BytesRead(0)) }

// counted returns the value of the counter with the group and name of like, or 0.
func counted(counters []Counter, like Counter) int64 {
	for _, c := range counters {
		if c.Group == like.Group && c.Name == like.Name {
			return c.N
		}
	}
	return 0
}
