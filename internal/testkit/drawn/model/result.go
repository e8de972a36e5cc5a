package model

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// Verdict is how a job has ended.
type Verdict string

const (
	Succeeded Verdict = "succeeded"
	Failed    Verdict = "failed" // the job, or any of its tasks
	Canceled  Verdict = "canceled"
)

// ampleTries outlast the outage of a flaky step.
const ampleTries = 25

// Result is what a user sees of a job that has ended.
type Result struct {
	Verdict  Verdict
	Error    string
	Output   string
	Files    program.Tree // as they arrive in an empty directory
	Messages string       // of the command that has fetched them
	Log      string
}

// Outcome is what the model makes of a Result.
type Outcome struct {
	Failures []Failure

	verdict Verdict
	wasCalm bool
	// These are set only if the result is exactly that of a local run. Otherwise nothing is expected of the files of
	// the jobs and fetches that build on it, so that one fault is reported once.
	start start
	prediction
}

func (o *Outcome) isPredictable() bool { return o != nil && o.start.isCertain }

// Conclude records how a job has ended.
func (j *Job) Conclude(o Outcome) { j.outcome = &o }

// Judge compares a job's result with a local run. The job's dependency should have been concluded.
func (m *Mesh) Judge(j *Job, r Result, now time.Time) Outcome {
	o := Outcome{verdict: r.Verdict, wasCalm: m.IsCalm(j.Submitted, now)}
	c := comparison{Mesh: m, job: j, result: r, now: now, outcome: &o}
	c.warnings = warningsIn(j.Messages + r.Messages + r.Log)
	c.compare()
	return o
}

// comparison is one call of Judge.
type comparison struct {
	*Mesh
	job      *Job
	result   Result
	warnings string
	now      time.Time
	outcome  *Outcome
}

func (c *comparison) fail(rule Rule, traits []string, format string, args ...any) {
	failure := c.Fail(rule, c.job, c.now, format, args...).With(traits...).With(string(c.result.Verdict))
	if strings.Contains(c.result.Log, program.ResumeNote) {
		failure = failure.With("resumed")
	}
	c.outcome.Failures = append(c.outcome.Failures, failure)
}

func (c *comparison) compare() {
	j, r := c.job, c.result
	if r.Verdict == Canceled && j.Canceled.IsZero() {
		c.fail(WrongVerdict, nil, "it is canceled, but no member with that right has canceled it")
		return
	}
	if !c.mayHaveStarted() || c.isExcusedFailure() {
		return
	}
	if j.Kind() == story.Call {
		c.compareCall()
		return
	}
	isWarned := strings.Contains(c.warnings+warningsIn(j.firstAttempt().Messages), "{}") // a retry has the same files
	if strings.Contains(r.Output, program.ForeignSubject) && !isWarned {
		c.fail(ForeignCheckpoint, nil, "it printed %q", r.Output)
		return
	}

	start := j.start()
	isContested := func(path string) bool { return strings.Contains(r.Messages, "a job before it have changed "+path) }
	switch {
	case len(start.conflicts) > 0:
		c.checkConflict(start)
	case r.Verdict == Failed && slices.ContainsFunc(start.claimed, isContested):
	case start.isCertain && c.isDetermined():
		c.compareFiles(start)
	}
}

// checkConflict checks that a job has not run with one of two versions of a file.
func (c *comparison) checkConflict(start start) {
	r := c.result
	isNamed := slices.ContainsFunc(start.conflicts, func(path string) bool { return mentions(r.Messages+r.Log, path) })
	isUnexplained := r.Verdict == Failed && c.outcome.wasCalm && !isNamed
	if r.Verdict == Succeeded || isUnexplained {
		c.fail(UnnamedConflict, []string{"dependency"}, "the user and a dependency have changed %s; %s", start.conflicts, r.Messages)
	}
}

// mayHaveStarted checks a job against its dependency, and reports whether that has certainly succeeded.
func (c *comparison) mayHaveStarted() bool {
	dependency := c.job.After
	if dependency == nil {
		return true
	}
	if dependency.outcome == nil {
		return false
	}

	// During a fault, the nodes may disagree for a while whether a job was canceled or has failed.
	isBeyondDoubt := dependency.outcome.wasCalm || dependency.Canceled.IsZero() && dependency.outcome.isPredictable()
	if dependency.Verdict() != Succeeded && isBeyondDoubt && c.result.Verdict == Succeeded {
		c.fail(WrongVerdict, nil, "it has succeeded, although %s has not", dependency.Name())
	}
	return dependency.Verdict() == Succeeded && isBeyondDoubt
}

// isExcusedFailure reports whether a job has failed for a cause outside its program that it need not survive.
func (c *comparison) isExcusedFailure() bool {
	j := c.job
	if c.result.Verdict != Failed {
		return false
	}
	if j.Script.Has(program.Flaky) && (j.tries() < ampleTries || j.Script.Has(program.Exit)) {
		return true
	}
	if !c.MustEnd(j, c.now) {
		return true
	}

	broken := filter(c.faultsIn(j.Submitted, c.now), func(f *fault) bool { return f.verb == story.Break && j.fits(f.node) })
	healthy := filter(c.workers(j), func(n *Node) bool { return n.IsNear(j.Owner) && !c.Suffered(n, j.Submitted, c.now) })
	canAvoid := j.tries() > len(broken) && len(healthy) > 0 && j.ranks() == 1
	if j.Op.Has(story.Nested) { // a new subtask does not know where the last one has failed
		canAvoid = false
	}
	if j.Op.Has(story.Backoff) { // its first attempt fails on a healthy node too, so the next may prefer a broken one
		canAvoid = false
	}
	return len(broken) > 0 && (!canAvoid || j.mayFailAnywhere())
}

// mayFailAnywhere reports whether a job's own steps can make it fail.
func (j *Job) mayFailAnywhere() bool { return j.Script.Has(program.Exit) || j.namedReturn() != "" }

// isDetermined reports whether the manual says which files and output a job has.
func (c *comparison) isDetermined() bool {
	j := c.job
	hasSeveralRuns := len(j.Indexes()) > 1 || j.ranks() > 1
	hasSentCheckpoint := j.Script.OwnCheckpoint && j.Sends(j.Script.CheckpointFile())
	if hasSeveralRuns && (hasSentCheckpoint || c.result.Verdict == Canceled) {
		return false
	}
	if j.ranks() > 1 && c.result.Verdict != Succeeded && j.mayFailAnywhere() {
		return false // the first rank that fails stops the others
	}
	if j.Kind() == story.Each && c.result.Verdict == Canceled {
		return false
	}
	if !j.isRetry() {
		return true
	}
	first := j.Follows.outcome
	mayDifferByTask := hasSeveralRuns && !first.wasCalm
	return first.isPredictable() && !hasSentCheckpoint && !mayDifferByTask
}

// compareCall checks a job of a Go function, whose tasks return their indexes.
func (c *comparison) compareCall() {
	j, r := c.job, c.result
	want := strings.Join(j.Indexes(), "\n") + "\n"
	switch {
	case r.Verdict == Canceled:
	case (r.Verdict == Failed) != j.Script.Has(program.Exit):
		c.fail(WrongVerdict, nil, "it has %s: %s", r.Verdict, r.Error)
	case r.Verdict == Succeeded && r.Output != want:
		c.fail(WrongResult, nil, "its output is %q, want %q; %s", r.Output, want, r.Messages)
	default:
		c.outcome.start = start{isCertain: true}
	}
}

// compareFiles checks that the result is one of those that local runs can have.
func (c *comparison) compareFiles(start start) {
	predictions := c.predictions(start.files)
	// An empty directory does not show removals, so only the messages tell such predictions apart.
	slices.SortStableFunc(predictions, func(a, b prediction) int { return c.namedRemovals(b) - c.namedRemovals(a) })
	var closest []difference
	for _, p := range predictions {
		differences := c.differences(p)
		if len(differences) == 0 {
			c.accept(start, p)
			return
		}
		if closest == nil || len(differences) < len(closest) {
			closest = differences
		}
	}

	hasRun := strings.Contains(c.result.Log, program.StepNote)
	mustSucceed := !slices.ContainsFunc(predictions, func(p prediction) bool { return p.fails })
	// The differences say more about a task that has failed for lack of its file.
	mayLackItsFile := hasRun && c.job.namedReturn() != "" && !c.job.Script.Has(program.Flaky)
	if c.result.Verdict == Failed && mustSucceed && !mayLackItsFile {
		c.fail(WrongVerdict, nil, "it has failed: %s; %s", c.result.Error, c.result.Messages)
		return
	}
	for _, d := range closest {
		c.fail(WrongResult, c.traitsOfSubject(start, d.subject), "%s; %s", d.text, c.result.Messages)
	}
}

// namedRemovals counts the removals of a prediction if the result's messages name them all, and is 0 otherwise.
func (c *comparison) namedRemovals(p prediction) (n int) {
	for path, file := range p.returned {
		if !slices.Equal(file.versions, []string{""}) {
			continue
		}
		if !strings.Contains(c.result.Messages, "/"+path+", but there is nothing to remove") {
			return 0
		}
		n++
	}
	return n
}

// accept finishes the checks of a result that matches a prediction.
func (c *comparison) accept(start start, p prediction) {
	if r := c.result; r.Verdict != Canceled && p.fails != (r.Verdict == Failed) {
		c.fail(WrongVerdict, nil, "it has %s: %s; %s", r.Verdict, r.Error, r.Messages)
		return
	}
	if isRefused := IsRefusal(c.result.Messages); isRefused != p.collides() {
		c.fail(WrongStatus, []string{"collision"}, "its tasks collide: %t; the fetch has printed %s", p.collides(), c.result.Messages)
	}
	c.outcome.start = start
	c.outcome.prediction = p
}

// predictions returns the results that local runs can have. A canceled script may have stopped after any step, but it
// keeps what it had at its last checkpoint.
func (c *comparison) predictions(start program.Tree) (all []prediction) {
	j := c.job
	indexes := j.Indexes()
	for k := range j.origins(indexes[0], start) {
		var ends, states []state
		for _, index := range indexes {
			states = j.runLocally(index, j.origins(index, start)[k])
			ends = append(ends, states[len(states)-1])
		}
		if c.result.Verdict != Canceled {
			all = append(all, j.predict(start, ends))
			continue
		}

		for _, s := range states {
			if s.step >= c.lastCheckpoint() {
				all = append(all, j.predict(start, []state{s}))
			}
		}
	}
	if c.result.Verdict == Canceled && c.lastCheckpoint() == 0 {
		all = append(all, prediction{end: start})
	}
	return all
}

var finishedStep = regexp.MustCompile(program.StepNote + ` (\d+)`)

// lastCheckpoint returns the latest checkpoint that the job's log shows, or 0.
func (c *comparison) lastCheckpoint() (last int) {
	for _, match := range finishedStep.FindAllStringSubmatch(c.result.Log, -1) {
		if step, _ := strconv.Atoi(match[1]); c.job.isCheckpoint(step) {
			last = max(last, step)
		}
	}
	return last
}
