package model

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// Job is a job as its submitter knows it.
type Job struct {
	// Op has the job's kind as its verb, its name as its target, and its options. Those of a retry include the first
	// job's.
	Op        story.Op
	Script    program.Script
	Owner     *Node
	Submitted time.Time
	// After is the job that this one waits for, and Follows the one that it repeats, retries or updates.
	After, Follows *Job

	ID       string    // "" for a map
	Messages string    // what its submission has printed
	Canceled time.Time // when a member with that right first tried to cancel it, or zero
	Removed  bool
	// StartsOver means that a retry was refused for its checkpoint, and that the user has then passed --resume=false.
	StartsOver bool

	variables map[string]string
	sent      program.Tree
	knowledge Project // the submitter's, at the submission

	outcome *Outcome // nil until the job has been seen to end
}

// Name returns the job's name in the story.
func (j *Job) Name() string { return j.Op.Target }

// Kind returns the verb of the operation that starts such a job.
func (j *Job) Kind() story.Word { return j.Op.Verb }

// IsStanding reports whether the job goes on until it is canceled.
func (j *Job) IsStanding() bool { return j.Kind() == story.Service || j.Kind() == story.Schedule }

// IsProject reports whether the job is sent its submitter's whole directory.
func (j *Job) IsProject() bool { return j.Op.Has(story.Project) || j.Op.Has(story.ProjectAll) }

// Verdict returns how the job has been seen to end, or "".
func (j *Job) Verdict() Verdict {
	if j.outcome == nil {
		return ""
	}
	return j.outcome.verdict
}

// WasExact reports whether the job has been seen with exactly the result of a local run.
func (j *Job) WasExact() bool { return j.outcome.isPredictable() }

// Sends reports whether the job has a file from its submitter.
func (j *Job) Sends(path string) bool { return j.sent[path] != "" }

// Words returns the features of the job, and of those that it continues.
func (j *Job) Words() []story.Word {
	if j == nil {
		return nil
	}
	return slices.Concat(j.Op.Reached().Words(), j.After.Words(), j.Follows.Words())
}

// Indexes returns the indexes of the job's tasks.
func (j *Job) Indexes() (indexes []string) {
	if j.Kind() == story.Script && !j.Op.Has(story.Array) {
		return []string{"0"}
	}
	for i := range j.Op.Number(story.Array, 1) {
		indexes = append(indexes, strconv.Itoa(i+1))
	}
	return indexes
}

func (j *Job) isRetry() bool { return j.Op.Has(story.Retry) }

func (j *Job) isDelayed() bool { return j.Op.Value(story.Durable) == "delayed" && !j.isRetry() }

func (j *Job) tries() int { return j.Op.Number(story.Tries, 1) }

// ranks returns the number of nodes on which each task runs.
func (j *Job) ranks() int {
	if j.Op.Has(story.Ranks) {
		return 2
	}
	return 1
}

// Capture records what a job is sent from its owner's project, which has the given files.
func (j *Job) Capture(local program.Tree) {
	j.knowledge = j.Owner.Project.snapshot()
	if j.isRetry() {
		j.variables = j.Follows.variables
		j.sent = j.sentAgain(local)
		return
	}

	j.sent = j.selectFrom(local)
	j.variables = map[string]string{}
	if j.Op.Has(story.Env) || j.Op.Has(story.ProjectAll) {
		j.variables[program.Variable] = j.Owner.Project.Variable
	}
	if j.hasCredential() {
		j.variables[program.Credential] = Credential
	}
}

// selectFrom returns the files of a project that a job is sent.
func (j *Job) selectFrom(local program.Tree) program.Tree {
	selected := program.Tree{}
	for path, content := range local {
		isCheckpoint := j.Script.OwnCheckpoint && path == j.Script.CheckpointFile()
		if j.IsProject() || isCheckpoint || j.names(path) {
			selected[path] = content
		}
	}
	return selected
}

// names reports whether the job asks for a path, with --file or in its script.
func (j *Job) names(path string) bool { return path == j.Op.Value(story.File) || j.needs(path) }

// needs reports whether the job's script names a path whose local version may matter.
func (j *Job) needs(path string) bool {
	returnsRemoval := j.does(program.Remove, path) && j.selects(path)
	return j.does(program.Read, path) || j.does(program.Append, path) || returnsRemoval
}

// does reports whether the job's script has a step.
func (j *Job) does(verb program.Verb, path string) bool {
	return slices.Contains(j.Script.Steps, program.Step{Verb: verb, Arg: path})
}

// sentAgain returns the files of a retry. They are the current ones, except for what the user has only fetched from
// other attempts, and for the new files of the dependencies.
func (j *Job) sentAgain(local program.Tree) program.Tree {
	sent := j.selectFrom(local)
	for _, path := range pathsOf(sent, j.Follows.sent) {
		counts := func(other *Job) bool {
			isNewFromDependency := !j.Follows.Sends(path) && slices.Contains(j.dependencies(), other)
			return other.firstAttempt() == j.firstAttempt() || isNewFromDependency
		}
		if j.knowledge.hasFetched(path, local[path], counts) && path != j.Op.Value(story.Replace) {
			sent.Write(path, j.Follows.sent[path])
		}
	}
	return sent
}

// changedInputs returns the paths that a retry is sent differently from the job before it.
func (j *Job) changedInputs() []string {
	isSame := func(path string) bool { return j.sent[path] == j.Follows.sent[path] }
	return slices.DeleteFunc(pathsOf(j.sent, j.Follows.sent), isSame)
}

// hasCredential reports whether the job is sent the credential that its script names.
func (j *Job) hasCredential() bool { return j.Script.Has(program.Token) }

// slots returns how many slots each task takes.
func (j *Job) slots() int {
	if j.Op.Has(story.Cores) {
		return 2
	}
	return 1
}

// fits reports whether a node meets the job's requirements.
func (j *Job) fits(n *Node) bool {
	isChosen := !j.Op.Has(story.On) || j.Op.Value(story.On) == n.Name()
	hasGPU := !j.Op.Has(story.GPU) || n.Has(story.GPUs)
	hasFeature := !n.Has(story.Lite) || j.Kind() == story.Call || j.Kind() == story.Map
	hasRoom := n.Slots() >= j.slots() && hasGPU
	return hasRoom && isChosen && hasFeature
}

// workers returns the members on which a job can count. Ranks and each --on stay in their region. A map may borrow
// others, but fails without a worker in its own.
func (m *Mesh) workers(j *Job) []*Node {
	isEachOn := j.Kind() == story.Each && j.Op.Has(story.On)
	staysNear := j.ranks() > 1 || j.Kind() == story.Map || isEachOn
	return filter(m.Members(), func(n *Node) bool { return j.fits(n) && (!staysNear || n.IsNear(j.Owner)) })
}

// CanRun reports whether the mesh has members that could run a job, whatever they do now.
func (m *Mesh) CanRun(j *Job) bool { return len(m.workers(j)) >= j.ranks() }

// Candidate is why a member does not run a waiting job, according to the job's status.
type Candidate struct {
	Obstacle string `json:"obstacle"`
	Reason   string `json:"reason"`
}

// WhyUntrue says what is wrong with the reasons of a job that still waits after the faults have ended, or returns "".
func (m *Mesh) WhyUntrue(j *Job, candidates []Candidate) string {
	stated := map[string]int{}
	for _, c := range candidates {
		stated[c.Obstacle]++
	}
	switch {
	case stated[""]+stated["busy"] > len(filter(m.Members(), j.fits)):
		return "it counts on a node that cannot run it"
	case stated["offline"] > len(m.Nodes)-len(m.Members()):
		return "it takes a member that is online for offline"
	}
	return ""
}

// MustEnd reports whether a job has to end once the faults have, or may wait for ever with a reason.
func (m *Mesh) MustEnd(j *Job, now time.Time) bool {
	mayStart := j.After == nil || j.After.outcome != nil || m.MustEnd(j.After, now)
	return m.CanRun(j) && mayStart
}

// Fail returns a failure of a job. Its traits are the job's features and the faults during its life.
func (m *Mesh) Fail(rule Rule, j *Job, now time.Time, format string, args ...any) Failure {
	failure := Fail(rule, j.Op, format, args...)
	for _, f := range m.faultsIn(j.Submitted, now) {
		failure = failure.With(string(f.verb))
	}
	if j.Owner.Has(story.Guest) {
		failure = failure.With(string(story.Guest))
	}
	if !slices.ContainsFunc(m.workers(j), j.Owner.IsNear) {
		failure = failure.With("no-near-worker")
	}
	if !slices.ContainsFunc(m.workers(j), func(n *Node) bool { return !n.Has(story.Late) }) {
		failure = failure.With("no-early-worker")
	}
	return failure
}

// CheckSubmission checks whether a job was rightly accepted or refused.
func (m *Mesh) CheckSubmission(j *Job, accepted bool, now time.Time) []Failure {
	switch {
	case accepted && j.Op.HasConflict():
		return []Failure{m.Fail(NotRefused, j, now, "its options conflict")}
	case accepted && j.IsDurable() && m.LacksMajority(j.Owner, j.Submitted):
		return []Failure{m.Fail(NotRefused, j, now, "its node reaches no majority")}
	case accepted:
		return nil
	case !HasReason(j.Messages):
		return []Failure{m.Fail(Unexplained, j, now, "it was refused with %q", j.Messages)}
	case m.blamesMajority(j.Messages) && !m.mayLackMajority(j.Owner, j.Submitted, now):
		return []Failure{m.Fail(Refused, j, now, "its node reaches a majority: %s", j.Messages)}
	case j.Op.HasConflict(), !m.CanRun(j), !m.IsCalm(j.Submitted, now), j.mayBeRefused():
		return nil
	}
	return []Failure{m.Fail(Refused, j, now, "%s", j.Messages)}
}

// mayBeRefused reports whether a job asks for something that the mesh need not give.
func (j *Job) mayBeRefused() bool {
	if j.readsEarlierCommand() {
		return true
	}
	mayLackCheckpoint := j.Op.Has(story.Resume)
	hasSharedCheckpoint := j.Script.OwnCheckpoint && j.Op.Has(story.Array)
	cannotFindService := j.Op.Has(story.Update) && j.Owner.Has(story.Lite) // that takes the feature of access
	return mayLackCheckpoint || hasSharedCheckpoint || cannotFindService
}

// readsEarlierCommand reports whether the commands of each run in turn, and read a file that they also write.
func (j *Job) readsEarlierCommand() bool {
	runsInTurn := j.Kind() == story.Each && j.Op.Has(story.AtOnce) && len(j.Indexes()) > 1
	writesInput := func(step program.Step) bool { return step.Writes() && j.does(program.Read, step.Arg) }
	return runsInTurn && slices.ContainsFunc(j.Script.Steps, writesInput)
}

// HasReason reports whether the messages of a command that has failed say anything, and finish their sentence.
func HasReason(messages string) bool {
	lines := strings.Split(strings.TrimSpace(messages), "\n")
	for i, line := range lines {
		isContinued := i+1 < len(lines) && strings.HasPrefix(lines[i+1], " ")
		if strings.HasSuffix(strings.TrimSpace(line), ":") && !isContinued {
			return false
		}
	}
	return lines[0] != ""
}
