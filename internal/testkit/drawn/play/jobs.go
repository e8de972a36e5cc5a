package play

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// startPatience is how long an Await lasts at most.
const startPatience = 10 * time.Second

// observer returns a healthy node in a job's region that may cancel the job, or nil. It prefers the submitter.
func (p *player) observer(j *model.Job) *model.Node {
	for _, n := range slices.Concat([]*model.Node{j.Owner}, p.mesh.Nodes) {
		mayCancel := n == j.Owner || !n.Has(story.Guest) && !n.Has(story.Release)
		isHealthy := p.mesh.Answers(n) && p.mesh.Lasting(n) != story.Cut
		if mayCancel && isHealthy && n.IsNear(j.Owner) {
			return n
		}
	}
	return nil
}

// awaitStart waits a little until a job runs.
func (p *player) awaitStart(op story.Op) bool {
	j := p.mesh.Job(op.Target)
	if j == nil || j.ID == "" || p.observer(j) == nil {
		return false
	}
	began := time.Now()
	p.waitUntil(startPatience, func() bool {
		s := p.statusOn(p.observer(j), j.ID)
		return s.Running > 0 || s.verdict() != "" || time.Since(began) > startPatience
	})
	return true
}

// conclude waits for a job to end, and has the model judge its result. It reports whether the job is concluded.
func (p *player) conclude(j *model.Job, limit time.Duration) bool {
	if j.Verdict() != "" {
		return true
	}
	n := p.observer(j)
	if n == nil || j.ID == "" || j.IsStanding() {
		return false
	}

	var s status
	hasEnded := p.waitUntil(limit, func() bool {
		s = p.statusOn(n, j.ID)
		return s.verdict() != ""
	})
	if !hasEnded {
		return false
	}
	if j.After != nil {
		p.conclude(j.After, 0)
	}
	return p.judge(j, n, s)
}

// judge fetches the result of a job that has ended into a new directory, and concludes the job. While a fault may
// keep the result out of reach, it leaves a job that seems wrong for later, and returns false.
func (p *player) judge(j *model.Job, n *model.Node, s status) bool {
	dir, err := os.MkdirTemp(p.driver.Place(n.Name()).Home, "result-")
	must(err)
	args := []string{"job", "result", j.ID}
	if j.Kind() != story.Call {
		args = append(args, "--files", dir)
	}
	reply := p.run(n, args...)
	result := model.Result{
		Verdict: s.verdict(), Error: s.Error, Output: reply.Stdout, Messages: reply.Stderr,
		Files: list(dir).Files, Log: p.run(n, "job", "logs", j.ID).Stdout,
	}

	now := time.Now()
	outcome := p.mesh.Judge(j, result, now)
	if (reply.Status == 0) != (result.Verdict == model.Succeeded) {
		outcome.Failures = append(outcome.Failures,
			p.mesh.Fail(model.WrongStatus, j, now, "it has %s, but job result has the status %d: %s", result.Verdict, reply.Status, reply.Stderr))
	}
	if len(outcome.Failures) > 0 && !p.isSettled && !p.mesh.IsCalm(now, now) {
		return false
	}
	p.fail(outcome.Failures...)
	j.Conclude(outcome)
	return true
}

// actOnJob plays an operation whose target is a job.
func (p *player) actOnJob(user *model.Node, op story.Op) bool {
	j := p.mesh.Job(op.Target)
	if j == nil || j.ID == "" || j.Removed {
		return false
	}

	var hasEffect bool
	switch op.Verb {
	case story.Fetch:
		hasEffect = p.fetch(j)
	case story.Watch:
		hasEffect = p.watch(user, j)
	case story.Cancel:
		hasEffect = p.cancel(user, j)
	case story.Discard:
		hasEffect = p.discard(user, j)
	}
	if hasEffect {
		p.meet(op.Words(), j)
	}
	return hasEffect
}

// fetch brings the files of a job to its owner's project.
func (p *player) fetch(j *model.Job) bool {
	if j.Kind() == story.Call || !p.conclude(j, patience) {
		return false
	}
	before := list(p.projectDir(j.Owner))
	p.checkFetch(j, before, p.runInProject(j.Owner, "job", "result", j.ID, "--files", "."), false)
	return true
}

func (p *player) checkFetch(j *model.Job, before model.Listing, reply Reply, waited bool) {
	now := time.Now()
	p.fail(p.mesh.CheckFetch(j, model.Fetch{
		Before: before, After: list(p.projectDir(j.Owner)), Messages: reply.Stderr,
		Waited: waited, MayBePartial: reply.Status != 0 && !p.mesh.IsCalm(now, now),
	}, now)...)
}

// watch waits for a job in another terminal. That command has to outlast any fault but one of its node's process.
func (p *player) watch(user *model.Node, j *model.Job) bool {
	if j.IsStanding() || !p.mesh.IsCalm(time.Now(), time.Now()) {
		return false
	}

	b := &background{job: j, node: user, args: []string{"job", "wait", j.ID}}
	b.check = func(reply Reply) {
		now := time.Now()
		hasLostNode := p.mesh.Suffered(user, b.began, now, story.Kill, story.Stop, story.Freeze, story.Drain, story.Lose)
		mayHaveChanged := !p.mesh.IsCalm(j.Submitted, now) && (!j.Canceled.IsZero() || p.wasAnyBroken(j))
		isWrong := j.Verdict() != "" && (reply.Status == 0) != (j.Verdict() == model.Succeeded)
		isExcused := hasLostNode || mayHaveChanged || j.Removed
		if isWrong && !isExcused {
			failure := p.mesh.Fail(model.WrongStatus, j, now, "it has %s, but job wait has the status %d: %s", j.Verdict(), reply.Status, reply.Stderr)
			p.fail(failure.With(string(story.Watch), string(j.Verdict())))
		}
	}
	command := Command{Node: user.Name(), Args: b.args}
	p.others = append(p.others, p.start(b, func(ctx context.Context) Reply { return p.driver.Run(ctx, command) }))
	return true
}

// wasAnyBroken reports whether any node has been broken during a job's life.
func (p *player) wasAnyBroken(j *model.Job) bool {
	return slices.ContainsFunc(p.mesh.Nodes, func(n *model.Node) bool { return p.mesh.Suffered(n, j.Submitted, time.Now(), story.Break) })
}

// hasRight reports whether a user may cancel or remove a job. All but guests are admins.
func hasRight(user *model.Node, j *model.Job) bool { return user == j.Owner || !user.Has(story.Guest) }

func (p *player) cancel(user *model.Node, j *model.Job) bool {
	began := time.Now()
	reply := p.run(user, "job", "cancel", j.ID)
	switch {
	case !hasRight(user, j):
		if reply.Status == 0 && j.Canceled.IsZero() {
			p.failJob(model.Trespass, j, "the guest %s has canceled it", user.Name())
		}
	case reply.Status != 0 && p.mesh.IsCalm(j.Submitted, time.Now()):
		if p.statusOn(user, j.ID).verdict() == "" {
			p.failJob(model.Refused, j, "it is open, but %s cannot cancel it: %s", user.Name(), reply.Stderr)
		}
	case j.Canceled.IsZero():
		j.Canceled = began
	}
	return true
}

// cancelAll cancels the jobs of one kind.
func (p *player) cancelAll(kind story.Word) {
	for _, j := range p.mesh.Jobs {
		if n := p.observer(j); j.Kind() == kind && n != nil {
			p.cancel(n, j)
		}
	}
}

// discard removes a job that has ended. The jobs that wait for it must not notice.
func (p *player) discard(user *model.Node, j *model.Job) bool {
	if !p.conclude(j, patience) {
		return false
	}
	reply := p.run(user, "job", "rm", j.ID)
	switch {
	case !hasRight(user, j):
		if reply.Status == 0 {
			p.failJob(model.Trespass, j, "the guest %s has removed it", user.Name())
		}
	case reply.Status != 0 && p.mesh.IsCalm(j.Submitted, time.Now()):
		p.failJob(model.Refused, j, "%s cannot remove it: %s", user.Name(), reply.Stderr)
	default:
		j.Removed = true
	}
	return true
}
