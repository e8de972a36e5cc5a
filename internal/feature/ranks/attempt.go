package ranks

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/checkpoint"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// eventsPerMember counts frameReady, frameStarted and frameDone.
const eventsPerMember = 3

// attempt starts all ranks together, and decides how they have ended. One goroutine uses it.
//
// No script starts before every rank is ready. A script's failure counts only if every node answers after all
// ranks have ended, and none was away around that time. The loss of one makes the scripts on the others fail.
type attempt struct {
	*leader
	command    *shellcmd.Command
	checkpoint protocol.CID
	parts      *checkpoint.Gathering // nil if the script has one rank
	leftovers  string                // the file with the first rank's, or ""
	out        *output
	members    []*member // by rank
	events     chan event

	ready    int
	idling   map[*member]bool // with FirstOnly, the other ranks that have started
	stopping bool
	broken   *member // the first that has ended the attempt without a result
	outages  outages
}

func newAttempt(l *leader, e *shellcmd.Command, out *output, first *link, restored protocol.CID) *attempt {
	a := &attempt{
		leader: l, command: e, checkpoint: restored, out: out,
		events: make(chan event, eventsPerMember*len(l.nodes)), idling: map[*member]bool{},
		outages: outages{peers: l.Peers, nodes: l.nodes},
	}
	for rank, link := range l.links {
		if rank == 0 {
			link = first
		}
		tagged := rank > 0 || !a.isFirstAlone()
		a.members = append(a.members, &member{
			rank: rank, link: link, events: a.events,
			output: out.forRank(rank, tagged, l.Dir), files: &returned{rank: rank, content: spool{dir: l.Dir}},
		})
	}
	return a
}

// isFirstAlone reports whether only the first rank runs the script.
func (a *attempt) isFirstAlone() bool { return a.work.Manifest.Ranks.FirstOnly || len(a.nodes) == 1 }

func (a *attempt) close() {
	for _, m := range a.members {
		m.output.held.close()
		m.files.content.close()
	}
}

// run returns like a subprocess.Runner.
func (a *attempt) run(ctx context.Context) (report subprocess.Report, err error) {
	a.supervise(ctx)
	a.finishParts()
	if slices.ContainsFunc(a.members, hasSeenJobEnd) {
		lifetime.Within(protocol.Grace, ctx.Done()) // this node is about to learn it too
	} else if a.broken == nil && slices.ContainsFunc(a.members, (*member).hasFailed) {
		a.settle(ctx)
	}
	switch {
	case task.IsDropped(ctx):
		if report, err = a.merge(); err == nil {
			err = ctx.Err()
		}
	case ctx.Err() != nil:
		err = ctx.Err()
	case a.broken != nil:
		err = a.giveUp(ctx)
	case a.outages.explainFailure():
		err = a.restart(ctx, a.out.note, "a script failed while "+a.describe(a.outages.rank)+" was out of reach")
	case a.culprit() == nil && slices.ContainsFunc(a.members, wasStopped):
		err = a.restart(ctx, a.out.note, "a node has stopped its rank")
	default:
		report, err = a.merge()
	}
	report.Log = a.out.log.Bytes()
	return report, err
}

func hasSeenJobEnd(m *member) bool { return m.ending != nil && m.ending.Dropped }

func wasStopped(m *member) bool { return m.ending != nil && m.ending.Stopped }

// supervise returns when every member has ended.
func (a *attempt) supervise(ctx context.Context) {
	gathers := a.parts != nil
	for _, m := range a.members {
		go m.collect() // its last event ends it
		t := table{Try: a.tries, Rank: m.rank, Nodes: a.nodes, Checkpoint: a.checkpoint, Parts: gathers, Outputs: gathers}
		m.link.send(frameBegin, protocol.Encode(t))
	}
	canceled := ctx.Done()
	ticker := time.NewTicker(outageEvery)
	defer ticker.Stop()
	for running := len(a.members); running > 0; {
		select {
		case <-canceled:
			canceled = nil
			a.stop(task.IsDropped(ctx))
		case <-ticker.C:
			a.outages.check(time.Now())
		case e := <-a.events:
			switch e.kind {
			case frameReady:
				a.noteReady()
			case frameStarted:
				a.noteStarted(e.from)
			case frameDone:
				running--
				a.noteEnded(e.from, task.IsDropped(ctx))
			}
		}
	}
}

// noteReady starts the ranks when the last is ready. Idle ones come first, so that the script can enter them.
func (a *attempt) noteReady() {
	a.ready++
	switch {
	case a.ready < len(a.members) || a.stopping:
	case a.work.Manifest.Ranks.FirstOnly && len(a.members) > 1:
		tell(a.members[1:], frameStart)
	default:
		tell(a.members, frameStart)
	}
}

func (a *attempt) noteStarted(m *member) {
	if !a.work.Manifest.Ranks.FirstOnly || m.rank == 0 || a.idling[m] {
		return
	}
	a.idling[m] = true
	if len(a.idling) == len(a.members)-1 && !a.stopping {
		tell(a.members[:1], frameStart)
	}
}

func (a *attempt) noteEnded(m *member, dropped bool) {
	switch {
	case m.isBroken() && dropped: // the others still return their files
		m.link.abort()
	case m.isBroken():
		if a.broken == nil {
			a.broken = m
		}
		m.link.abort() // nothing reads it any longer
		a.stop(false)
	case m.hasFailed():
		a.outages.noteFailure(time.Now())
		a.stop(true)
	case m.ending.Stopped:
		a.stop(true)
	case m.rank == 0 && a.work.Manifest.Ranks.FirstOnly:
		tell(a.members[1:], frameFinish)
	default:
		a.noteStarted(m) // the first rank must not wait for one that has ended
	}
}

// stop stops all ranks with their grace period. Unless their files are to be kept, it does not wait for other nodes.
func (a *attempt) stop(keep bool) {
	switch {
	case !keep:
		a.disconnect()
		tell(a.members[:1], frameAbort)
	case !a.stopping:
		tell(a.members, frameStop)
	}
	a.stopping = true
}

// disconnect ends the links to the other nodes, which then stop their ranks and free their seats.
func (a *attempt) disconnect() {
	for _, m := range a.members[1:] {
		m.link.abort()
	}
}

func tell(members []*member, kind frame.Kind) {
	for _, m := range members {
		m.link.send(kind, nil)
	}
}

// settle asks every node when its script ended. One that does not answer breaks the attempt.
func (a *attempt) settle(ctx context.Context) {
	defer context.AfterFunc(ctx, a.disconnect)()
	fanout.Each(len(a.members), a.members, func(_ int, m *member) { m.askAge() })
	if i := slices.IndexFunc(a.members, (*member).isBroken); i >= 0 {
		a.broken = a.members[i]
	}
}

// culprit returns the member whose script has failed first, or nil.
func (a *attempt) culprit() (first *member) {
	for _, m := range a.members {
		if m.hasFailed() && (first == nil || m.endedAt.Before(first.endedAt)) {
			first = m
		}
	}
	return first
}

// giveUp returns the error of a broken attempt.
func (a *attempt) giveUp(ctx context.Context) error {
	m := a.broken
	rank := a.describe(m.rank)
	switch {
	case m.unsaved != nil:
		return fmt.Errorf("keeping the output of %s: %w", rank, m.unsaved)
	case m.lost != nil:
		a.Logger.Info("lost a rank", "job", a.work.Job, "rank", m.rank, "peer", a.nodes[m.rank], "error", m.lost)
		return a.restart(ctx, a.out.note, rank+" was lost, because that node is paused, stopped or out of reach")
	}
	f := m.ending.Fault
	failed := &task.Failed{Kind: protocol.FailHost, Text: rank + ": " + f.Text, Memory: max(0, f.Memory)}
	switch {
	case f.Kind == protocol.FailInput:
		failed.Kind, failed.Lost = f.Kind, f.Lost
	case slices.Contains(scriptFaults, f.Kind):
		failed.Kind = f.Kind
	case f.Code == protocol.Unavailable && m.rank > 0: // that node now declines the job
		return a.restart(ctx, a.out.note, failed.Text)
	}
	return failed
}

// scriptFaults are the kinds of faults that would be the same on other nodes.
var scriptFaults = []protocol.FailKind{protocol.FailLoad, protocol.FailMemory, protocol.FailTime, protocol.FailOutput}
