package play

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// copyInterval separates the submissions of equal jobs, so that their order is beyond doubt.
const copyInterval = 50 * time.Millisecond

var jobID = regexp.MustCompile(`\bbafyrei[a-z2-7]{52}\b`)

// submitNew plays an operation that has a script of its own.
func (p *player) submitNew(user *model.Node, op story.Op) bool {
	script := program.Script{Name: op.Target, Steps: op.Steps, OwnCheckpoint: op.Has(story.OwnCheckpoint)}
	p.project(user).Write(script.File(), script.Shell())
	return p.submitCopies(model.Job{Op: op, Script: script, Owner: user})
}

// crowd submits a script for each slot of each worker.
func (p *player) crowd(user *model.Node, op story.Op) bool {
	for _, n := range p.mesh.Members() {
		if n.Has(story.Lite) {
			continue
		}
		each := story.Op{Verb: story.Script, Steps: op.Steps}.With(story.Crowd, "").With(story.On, n.Name())
		for slot := range n.Slots() {
			each.Target = fmt.Sprintf("%s-%s-%d", op.Target, n.Name(), slot)
			p.submitNew(user, each)
		}
	}
	return true
}

// submitAgain submits a job's script as it is now, or the next version of a service. That may come from another
// machine of its owner.
func (p *player) submitAgain(user *model.Node, op story.Op) bool {
	earlier := p.mesh.Job(op.Value(story.Of))
	if earlier == nil || (op.Verb == story.Update) != (earlier.Kind() == story.Service) || !user.HasOwnerOf(earlier.Owner) {
		return false
	}

	j := model.Job{Op: earlier.Op, Owner: user, Follows: earlier}
	j.Op = j.Op.Without(story.Again, story.Update, story.Retry, story.Fixed, story.Replace, story.Resume).With(op.Verb, "")
	j.Op.Target = op.Target
	project := p.project(j.Owner)
	if op.Verb == story.Update {
		if !earlier.Canceled.IsZero() {
			return false
		}
		j.Script = program.Script{Name: op.Target, Steps: op.Steps}
		project.Write(j.Script.File(), j.Script.Shell())
	} else {
		var err error
		j.Script, err = program.ParseShell(project.Read(earlier.Script.File()))
		must(err)
	}
	j.Op.Steps = j.Script.Steps
	time.Sleep(time.Millisecond) // in virtual time, the name's newest job would otherwise be a tie
	return p.submitCopies(j)
}

// submitCopies submits a job as often as its options say. The last copy has the job's name.
func (p *player) submitCopies(j model.Job) bool {
	if p.mesh.Job(j.Name()) != nil {
		return false
	}
	p.dropUnusableOptions(&j)
	for i := 1; i < j.Op.Number(story.Copies, 1); i++ {
		duplicate := j
		duplicate.Op.Target = fmt.Sprintf("%s-%d", j.Name(), i)
		if !p.submit(&duplicate) {
			return false
		}
		time.Sleep(copyInterval)
	}
	return p.submit(&j)
}

// dropUnusableOptions removes the options that name what the story lacks by now, and finds the job's dependency.
func (p *player) dropUnusableOptions(j *model.Job) {
	if j.Op.Has(story.File) && p.project(j.Owner).Read(j.Op.Value(story.File)) == "" {
		j.Op = j.Op.Without(story.File)
	}
	if p.mesh.Node(j.Op.Value(story.On)) == nil {
		j.Op = j.Op.Without(story.On)
	}

	after := p.mesh.Job(j.Op.Value(story.After))
	if after != nil && after.Owner == j.Owner && canPrecede(after) {
		j.After = after
	} else {
		j.Op = j.Op.Without(story.After)
	}
}

// canPrecede reports whether another job can wait for a job.
func canPrecede(j *model.Job) bool { return j.ID != "" && !j.IsStanding() && !j.Removed }

// submit submits one job, and reports whether it may have been accepted.
func (p *player) submit(j *model.Job) bool {
	j.Submitted = time.Now()
	before := list(p.projectDir(j.Owner))
	j.Capture(before.Files)

	waits := j.Kind() == story.Each && !j.Op.Has(story.Copies) || j.Op.Has(story.Wait)
	switch {
	case j.Kind() == story.Map:
		p.startMap(j)
		return true
	case j.Kind() == story.Call:
		return p.call(j)
	case waits && !j.Op.HasConflict():
		return p.submitInForeground(j, before)
	}
	return p.accept(j, p.runInProject(j.Owner, p.submitArgs(j)...))
}

// accept adds a job to the model if the reply to its submission has its ID.
func (p *player) accept(j *model.Job, reply Reply) bool {
	j.Messages = reply.Stderr
	j.ID = jobID.FindString(reply.Stdout)
	accepted := reply.Status == 0 && j.ID != ""
	p.fail(p.mesh.CheckSubmission(j, accepted, time.Now())...)
	if !accepted {
		p.record(j.Op.Conflicts())
		return false
	}
	p.meetJob(j)
	p.mesh.Jobs = append(p.mesh.Jobs, j)
	return true
}

func (p *player) meetJob(j *model.Job) {
	concerned := []*model.Job{j}
	for _, earlier := range []*model.Job{j.After, j.Follows} {
		if earlier != nil {
			concerned = append(concerned, earlier)
		}
	}
	p.meet(j.Op.Reached().Words(), concerned...)
}

// submitInForeground starts a command that waits for its job, and writes that job's files.
func (p *player) submitInForeground(j *model.Job, before model.Listing) bool {
	if !p.mesh.MustEnd(j, time.Now()) {
		return false
	}
	p.mesh.Jobs = append(p.mesh.Jobs, j)

	command := p.inProject(j.Owner, p.submitArgs(j))
	b := &background{job: j, node: j.Owner, args: command.Args}
	b.check = func(reply Reply) { p.checkForeground(j, before, reply) }
	p.foreground = p.start(b, func(ctx context.Context) Reply { return p.driver.Run(ctx, command) })

	p.waitUntil(userTimeout, func() bool { return p.findID(j) || b.isDone() })
	if j.ID != "" {
		p.meetJob(j)
	}
	return true
}

// findID asks for the ID of a job whose submission has not printed it, and reports whether the job has one.
func (p *player) findID(j *model.Job) bool {
	if j.ID != "" {
		return true
	}

	var jobs []status
	reply := p.runQuietly(Command{Node: j.Owner.Name(), Args: []string{"job", "ls", "--json"}})
	_ = json.Unmarshal([]byte(reply.Stdout), &jobs) // a failed command lists nothing
	for _, s := range jobs {
		isEarlier := slices.ContainsFunc(p.mesh.Jobs, func(other *model.Job) bool { return other.ID == s.Job })
		if s.Name == meshName(j) && !isEarlier {
			j.ID = s.Job
		}
	}
	return j.ID != ""
}

func (p *player) checkForeground(j *model.Job, before model.Listing, reply Reply) {
	j.Messages = reply.Stderr
	if !p.findID(j) {
		p.mesh.Jobs = slices.DeleteFunc(p.mesh.Jobs, func(other *model.Job) bool { return other == j })
		p.fail(p.mesh.CheckSubmission(j, false, time.Now())...)
		return
	}

	if !p.conclude(j, userTimeout) {
		return
	}
	isCalm := p.mesh.IsCalm(j.Submitted, time.Now())
	if isCalm || reply.Status == 0 {
		p.fail(p.checkStatus(j, j.Verdict(), "its submission", reply)...)
		p.fail(p.mesh.CheckOutput(j, p.withoutTags(j, reply.Stdout), time.Now())...)
	}
	p.checkFetch(j, before, reply, true)
}

// withoutTags removes the node's name with which each --on begins every line.
func (p *player) withoutTags(j *model.Job, output string) string {
	if j.Kind() != story.Each || !j.Op.Has(story.On) {
		return output
	}
	return strings.ReplaceAll(output, p.driver.Place(j.Op.Value(story.On)).Name+"\t", "")
}

// startMap runs a map beside the story. It need not survive a fault of its own node, nor a broken worker.
func (p *player) startMap(j *model.Job) {
	p.meetJob(j)
	p.mesh.Jobs = append(p.mesh.Jobs, j)

	b := &background{job: j, node: j.Owner, args: []string{"(map)"}}
	b.check = func(reply Reply) {
		now := time.Now()
		mayFail := j.Owner.Slots() == 0 && !p.mesh.IsCalm(j.Submitted, now) || p.mesh.Suffered(j.Owner, j.Submitted, now)
		if reply.Status == 0 && reply.Stdout != fmt.Sprint(j.Indexes()) {
			p.failJob(model.WrongResult, j, "the map returns %s", reply.Stdout)
		} else if reply.Status != 0 && !mayFail && !p.wasAnyBroken(j) {
			p.failJob(model.WrongVerdict, j, "the map fails: %s", reply.Stderr)
		}
	}
	p.others = append(p.others, p.start(b, func(ctx context.Context) Reply {
		indexes, err := p.simulation.Map(ctx, j)
		if err != nil {
			return Reply{Stderr: err.Error(), Status: 1}
		}
		return Reply{Stdout: fmt.Sprint(indexes)}
	}))
}

// isWorthRetrying waits for a job, and reports whether its own commands or calls have then failed or were canceled.
func (p *player) isWorthRetrying(j *model.Job) bool {
	hasCommands := j.Kind() == story.Script || j.Kind() == story.Each
	hasNewCalls := j.IsDurable() && !j.Op.Has(story.Retry) && p.mesh.RetryOf(j) == nil // a call is retried only once
	canRetry := hasCommands || hasNewCalls
	if !canRetry || j.Removed {
		return false
	}
	if !p.conclude(j, userTimeout) || j.Verdict() == model.Succeeded {
		return false
	}
	return j.After == nil || !j.After.Removed && j.After.Verdict() == model.Succeeded
}

// asksToChoose matches the refusals of a retry whose checkpoint does not fit the current files.
var asksToChoose = regexp.MustCompile(`its files have changed since|both you and the checkpoint|which the checkpoint has changed`)

// retry repeats a job that has ended without success. The user names the job Of, even if that has been retried before.
func (p *player) retry(op story.Op) bool {
	named := p.mesh.Job(op.Value(story.Of))
	if named == nil || named.Removed || p.mesh.Job(op.Target) != nil {
		return false
	}
	first := p.mesh.LatestAttempt(named)
	if !p.isWorthRetrying(first) {
		return false
	}

	j := &model.Job{Script: first.Script, Owner: first.Owner, After: first.After, Follows: first}
	j.Op = first.Op.Without(story.Wait, story.Again, story.Retry, story.Fixed, story.Replace, story.Resume)
	j.Op.Target = op.Target
	j.Op = j.Op.With(story.Retry, "")
	if j.IsDurable() {
		return p.retryCall(j)
	}

	project := p.project(j.Owner)
	if op.Has(story.Fixed) {
		j.Script = first.Script.Fixed()
		j.Op.Steps = j.Script.Steps
		j.Op = j.Op.With(story.Fixed, "")
		project.Write(j.Script.File(), j.Script.Shell())
	}
	if path := op.Value(story.Replace); first.Sends(path) {
		j.Op = j.Op.With(story.Replace, path)
		project.Write(path, j.Owner.Project.NewEdit())
	}
	if op.Has(story.Resume) {
		j.Op = j.Op.With(story.Resume, "")
	}

	j.Submitted = time.Now()
	j.Capture(list(p.projectDir(j.Owner)).Files)
	reply := p.runInProject(j.Owner, retryArgs(j, referenceTo(named, p.mesh))...)
	if reply.Status != 0 && asksToChoose.MatchString(reply.Stderr) {
		j.StartsOver = true
		reply = p.runInProject(j.Owner, retryArgs(j, referenceTo(named, p.mesh))...)
	}
	if reply.Status == 0 && strings.Contains(reply.Stderr, "latest retry") != (first != named) {
		p.failJob(model.WrongResult, j, "it must continue %s, and has printed: %s", first.Name(), reply.Stderr)
	}
	return p.accept(j, reply)
}

// referenceTo returns how its owner refers to a job. That is its name if it was submitted again under that name, and is
// certainly the newest of them.
func referenceTo(j *model.Job, mesh *model.Mesh) string {
	if !j.Op.Has(story.Again) {
		return j.ID
	}
	namesakes := slices.DeleteFunc(slices.Clone(mesh.Jobs), func(other *model.Job) bool { return meshName(other) != meshName(j) })
	if namesakes[len(namesakes)-1] != j || !mesh.IsCalm(namesakes[0].Submitted, time.Now()) {
		return j.ID
	}
	return meshName(j)
}
