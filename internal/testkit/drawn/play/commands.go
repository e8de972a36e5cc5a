package play

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// maxLogged bounds what the log shows of a command's output.
const maxLogged = 2000

// run runs a command that needs no project.
func (p *player) run(n *model.Node, args ...string) Reply {
	reply := p.runQuietly(Command{Node: n.Name(), Args: args})
	p.logReply(n, args, reply)
	return reply
}

// runInProject runs a command in a user's project, with the user's variables.
func (p *player) runInProject(n *model.Node, args ...string) Reply {
	reply := p.runQuietly(p.inProject(n, args))
	p.logReply(n, args, reply)
	return reply
}

func (p *player) inProject(n *model.Node, args []string) Command {
	env := []string{program.Variable + "=" + n.Project.Variable, program.Credential + "=" + model.Credential}
	return Command{Node: n.Name(), Args: args, Dir: p.projectDir(n), Env: env}
}

// runQuietly interrupts a command that takes too long, which then fails.
func (p *player) runQuietly(c Command) Reply {
	ctx, cancel := context.WithTimeout(p.ctx, stuckAfter)
	defer cancel()
	return p.driver.Run(ctx, c)
}

func (p *player) logReply(n *model.Node, args []string, r Reply) {
	stdout := r.Stdout[:min(len(r.Stdout), maxLogged)]
	p.logf("  %s$ meshnode %s: status %d\n%s%s", n.Name(), strings.Join(args, " "), r.Status, stdout, r.Stderr)
}

// background is a command that goes on beside the story.
type background struct {
	job   *model.Job
	node  *model.Node
	args  []string
	began time.Time
	check func(Reply) // is called on the player's goroutine

	interrupt context.CancelFunc
	done      chan struct{} // closed once reply is set
	reply     Reply
}

// start runs a function in the background.
func (p *player) start(b *background, run func(context.Context) Reply) *background {
	ctx, cancel := context.WithCancel(p.ctx)
	b.began = time.Now()
	b.interrupt = cancel
	b.done = make(chan struct{})
	go func() {
		defer close(b.done)
		defer cancel()
		b.reply = run(ctx)
	}()
	return b
}

func (b *background) isDone() bool {
	select {
	case <-b.done:
		return true
	default:
		return false
	}
}

// collect waits for a command in the background, and checks its reply. It interrupts one that is stuck.
func (p *player) collect(b *background) {
	if !p.waitUntil(stuckAfter, b.isDone) {
		b.interrupt()
		<-b.done
		if p.mesh.MustEnd(b.job, time.Now()) {
			p.fail(p.mesh.Fail(model.Stuck, b.job, time.Now(), "%q does not end: %s", b.args, b.reply.Stderr).With("command"))
		}
		return
	}
	p.logReply(b.node, b.args, b.reply)
	b.check(b.reply)
}

// freeTerminal waits for the command in the foreground. If that takes long, the user first repairs the mesh, and
// ends the services, which may have taken all slots.
func (p *player) freeTerminal() {
	b := p.foreground
	if b == nil {
		return
	}
	p.foreground = nil
	if !p.waitUntil(userTimeout, b.isDone) {
		p.recoverAll()
		p.cancelAll(story.Service)
	}
	p.collect(b)
}

// waitUntil reports whether a condition holds before the limit has passed without progress.
func (p *player) waitUntil(limit time.Duration, holds func() bool) bool {
	p.mesh.NoteRead(time.Now()) // the first polls follow each other closely
	began := time.Now()
	progressed := began
	for pause := 100 * time.Millisecond; !holds(); pause = min(2*pause, p.longestPause()) {
		if p.hasRunSince(progressed) {
			progressed = time.Now()
		}
		if time.Since(progressed) > limit || time.Since(began) > maxWait {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

// longestPause is long where waiting is free and looking is not.
func (p *player) longestPause() time.Duration {
	if p.simulation != nil {
		return 4 * time.Second
	}
	return 500 * time.Millisecond
}

// hasRunSince reports whether a simulation has run a program that will end.
func (p *player) hasRunSince(t time.Time) bool {
	if p.simulation == nil {
		return false
	}
	runs, _ := p.simulation.History()
	recent := slices.DeleteFunc(runs, func(r model.Run) bool { return !r.Ended.IsZero() && r.Ended.Before(t) })
	hasRun := func(j *model.Job) bool { return !j.IsStanding() && len(model.RunsOf(j, recent)) > 0 }
	return slices.ContainsFunc(p.mesh.Jobs, hasRun)
}

// status is the part of meshnode job status --json that the player reads.
type status struct {
	Job            string `json:"job"`
	Name           string `json:"name"`
	State          string `json:"state"`
	Running        int    `json:"running"`
	CommandsFailed int    `json:"commands_failed"`
	Error          string `json:"error"`
	Waiting        string `json:"waiting"`
	Service        struct {
		Ready int `json:"ready"`
	} `json:"service"`
	Candidates []model.Candidate `json:"candidates"`
}

// verdict returns "" if the job is open or unknown.
func (s status) verdict() model.Verdict {
	switch {
	case s.State == "cancelled":
		return model.Canceled
	case s.State == "failed", s.State == "final" && s.CommandsFailed > 0:
		return model.Failed
	case s.State == "final":
		return model.Succeeded
	}
	return ""
}

// statusOn asks a node about a job. If that fails, only the status's Error is set.
func (p *player) statusOn(n *model.Node, job string) (s status) {
	reply := p.runQuietly(Command{Node: n.Name(), Args: []string{"job", "status", "--json", job}})
	if err := json.Unmarshal([]byte(reply.Stdout), &s); err != nil {
		s.Error = reply.Stderr
	}
	return s
}
