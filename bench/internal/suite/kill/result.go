package kill

import (
	"math"

	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/node"
)

// never is the time of an event that did not happen.
const never = -1

// Outcomes of a trial.
const (
	outcomeRight     = "right"
	outcomeWrong     = "wrong"  // final, but the result differs from the expected bytes
	outcomeExplained = "said"   // not final, and the status explains why
	outcomeSilent    = "silent" // not final within the limit, and the status gives no reason
)

// result holds the measurements of one trial. Times are in seconds, or never.
type result struct {
	Case       string         `json:"case"`
	Run        int            `json:"run"`
	Finished   bool           `json:"finished"`
	Right      bool           `json:"right"`
	Outcome    string         `json:"outcome"`
	Problem    string         `json:"problem,omitempty"`
	Startup    float64        `json:"startup"` // until the mesh was up
	Submit     float64        `json:"submit"`  // until the commit
	Makespan   float64        `json:"makespan"`
	Free       float64        `json:"free"`     // mean makespan of the adjacent baseline trials
	Expected   float64        `json:"expected"` // expected makespan on the remaining capacity
	Tail       float64        `json:"tail"`     // from the last completed task until the job ended
	FaultAt    float64        `json:"fault_at"` // measured from the commit
	DoneAt     int            `json:"done_at"`  // tasks done at the first fault
	Victims    []string       `json:"victims,omitempty"`
	Extra      int            `json:"extra"`
	Again      int            `json:"again"`
	Redone     int            `json:"redone"`
	Fell       int            `json:"fell"` // largest drop in the number of done tasks
	Lost       int            `json:"lost"`
	Next       float64        `json:"next"`
	Pause      float64        `json:"pause"`
	Noticed    float64        `json:"noticed"`
	Accepted   float64        `json:"accepted"`
	Slowest    float64        `json:"slowest_status"`
	Unanswered int            `json:"unanswered"` // status calls that failed
	End        node.JobStatus `json:"end"`        // the last status seen

	scenario   scenario
	incomplete bool // the case did not inject all of its faults
}

// finish compares each trial with its baseline, and records its figures.
func finish(o options, trials suite.Trials) {
	results := suite.Details[*result](trials)
	compare(o, results)
	for i, t := range trials {
		r := results[i]
		r.Problem = t.Problem
		if r.Outcome == outcomeExplained && r.scenario.mayLose && !r.incomplete {
			t.Problem = "" // it describes a loss that the case allows
		}
		r.record(t)
	}
}

func (r *result) record(t *suite.Trial) {
	makespan, free, expected := positive(r.Makespan), positive(r.Free), positive(r.Expected)
	target := r.scenario.target
	t.Add("ratio", "", makespan/free)
	t.Add("on the capacity left", "", makespan/expected).Limit(target.capacity)
	t.Add("over", "s", makespan-free).Limit(target.over)
	t.Add("over capacity", "s", makespan-expected).Limit(target.overCapacity)
	if lost := t.Count("lost", r.Lost); !r.scenario.mayLose {
		lost.AtMost(0).Always = true
	}
	t.Count("extra", r.Extra)
	t.Count("again", r.Again)
	t.Count("redone", r.Redone)
	t.Add("next", "s", positive(r.Next))
	t.Add("pause", "s", r.Pause)
	t.Add("noticed", "s", positive(r.Noticed)).Limit(target.noticed)
	if accepted := t.Add("accepted", "s", positive(r.Accepted)); r.scenario.fault != noFault {
		accepted.AtMost(acceptWithin)
	}
}

// positive returns a time, or NaN if it was not measured.
func positive(seconds float64) float64 {
	if seconds <= 0 {
		return math.NaN()
	}
	return seconds
}

// compare sets each trial's baseline and its expected makespan on the remaining capacity.
func compare(o options, results []*result) {
	for i, r := range results {
		adjacent := results[max(0, i-1):min(i+2, len(results))]
		if r.Case == baselineCase {
			adjacent = results[i : i+1] // a baseline trial is its own baseline
		}
		if r.Free = meanBaseline(adjacent); r.Free <= 0 || r.FaultAt <= 0 {
			continue
		}
		away := math.Inf(1)
		if r.scenario.restart {
			away = 0 // nodes are down one at a time, and only briefly
		} else if r.scenario.heals {
			away = o.away.Seconds()
		}
		r.Expected = r.FaultAt + capacityLeft(r.Free-r.FaultAt, o.nodes, len(r.Victims), away)
	}
}

// meanBaseline returns the mean makespan of the finished baseline trials, or 0 if there is none.
func meanBaseline(results []*result) float64 {
	sum, n := 0.0, 0.0
	for _, r := range results {
		if r.Case == baselineCase && r.Finished {
			sum, n = sum+r.Makespan, n+1
		}
	}
	return sum / max(1, n)
}

// capacityLeft returns how long a job takes that needs work seconds on all nodes, if gone of them
// are unavailable for the first away seconds.
func capacityLeft(work float64, nodes, gone int, away float64) float64 {
	left := nodes - gone
	if work <= 0 || left <= 0 {
		return work
	}
	slowed := work * float64(nodes) / float64(left)
	if slowed <= away {
		return slowed
	}
	return away + work - away*float64(left)/float64(nodes)
}
