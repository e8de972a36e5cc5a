package scriptrun

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
)

// graceHook lets KillScripts end a script's grace period.
func graceHook(ctx context.Context, s *scriptRun) (cleanup func(), err error) {
	aborted, abort := context.WithCancel(cmp.Or(s.work.Lasting, ctx))
	s.run.Abort = aborted.Done()

	setup, _ := command.SetupOf(s.run.Program)
	setup.Script.OnGrace = func(length time.Duration) {
		if length == 0 {
			s.graces.remove(s)
			return
		}
		s.graces.add(s, gracePeriod{began: time.Now(), length: length, abort: abort})
	}

	return func() {
		s.graces.remove(s)
		abort()
	}, nil
}

// gracePeriod is the time that a stopped script has to exit.
type gracePeriod struct {
	began  time.Time
	length time.Duration
	abort  func()
}

// gracePeriods holds the scripts that are in their grace period. The zero value is ready to use.
type gracePeriods struct {
	mu    sync.Mutex
	byRun map[*scriptRun]gracePeriod
}

func (g *gracePeriods) add(s *scriptRun, p gracePeriod) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byRun == nil {
		g.byRun = map[*scriptRun]gracePeriod{}
	}
	g.byRun[s] = p
}

func (g *gracePeriods) remove(s *scriptRun) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.byRun, s)
}

// KillScripts kills the stopped scripts that are still in their grace period, and says so in their logs. It does
// not wait for their runs to end.
func (r *Runner) KillScripts() (killed []api.KilledScript) {
	g := &r.graces
	g.mu.Lock() // keeps each run from ending before it has its note
	defer g.mu.Unlock()
	for s, p := range g.byRun {
		k := api.KilledScript{Job: s.work.Job, Name: s.work.Manifest.Name, Grace: p.length, Allowed: time.Since(p.began)}
		s.note(fmt.Sprintf("warning: the node is stopping, and killed the script after %v of its grace period of %v",
			k.Allowed.Round(time.Second), k.Grace))
		p.abort()
		killed = append(killed, k)
	}
	clear(g.byRun)
	return killed
}
