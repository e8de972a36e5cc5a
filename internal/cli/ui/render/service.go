package render

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/protocol"
)

// WasReplaced reports whether a job is a service that an update has ended. That is no failure.
func WasReplaced(st api.JobStatus) bool {
	return st.Cause == protocol.CauseReplaced && st.Kind().Traits().Replicas
}

// service presents a job with replicas. It has neither input nor a result, and its progress is its ready replicas.
type service struct{ st api.JobStatus }

func (p service) summary() Summary {
	st := p.st
	s := script(p).summary()

	s.count(st.Service.Ready, st.Service.Wanted, "replica")
	if st.State.Ended() {
		s.Fraction = "-"
	} else {
		s.Fraction += " ready"
	}

	s.State = p.state()
	s.ShortState = s.State
	if st.Service.CrashLoop {
		s.Troubled = true
		s.ShortState = StateWord(st)
	}

	s.HeldUp = true // some replicas may lack room while others run
	return s
}

func (p service) description(names Names) Description {
	d := script(p).description(names)
	d.Progress = p.replicaFacts(names)
	d.Result = nil
	d.Retries = "" // replicas always start again

	if WasReplaced(p.st) {
		d.Trouble = ""
	} else if d.Trouble == "" {
		d.Trouble = p.crashReport()
	}
	return d
}

func (p service) state() string {
	st, s := p.st, p.st.Service
	if st.State.Ended() {
		return StateWord(st)
	}
	var notes []string
	if s.Restarts > 0 {
		notes = append(notes, quantity.Count(s.Restarts, "restart"))
	}
	if s.Successor.Defined() {
		notes = append(notes, "being replaced")
	}
	if s.Min == 0 && s.Wanted == 0 && s.Running == 0 {
		notes = append(notes, "idle")
	}
	return withRemarks(StateWord(st), notes...)
}

// replicaFacts describes the replicas, and the service's update.
func (p service) replicaFacts(names Names) Facts {
	st, s := p.st, p.st.Service
	var rows Facts
	if !st.State.Ended() {
		text := fmt.Sprintf("%d of %d ready, %d running", s.Ready, s.Wanted, s.Running)
		if s.Min != s.Max {
			text += fmt.Sprintf("; from %d to %d, by the open requests", s.Min, s.Max)
		}
		rows.Add("replicas", text)
	}
	for _, r := range s.Replicas {
		rows.Add("replica "+termtext.Printable(r.Task), termtext.Printable(string(r.State))+" on "+names.Short(r.Node))
	}
	if slices.ContainsFunc(s.Replicas, func(r api.Replica) bool { return r.State == protocol.ReplicaStarting }) {
		rows.Add("starting", "meshnode job logs shows why a replica has not passed its check")
	}
	if s.Check != "" {
		rows.Add("check", "GET "+termtext.Printable(s.Check))
	}
	if s.Sticky {
		rows.Add("sticky", "each client stays with one replica")
	}
	rows.Add("restarts", fmt.Sprint(s.Restarts))
	if exit := s.LastExit; exit != nil {
		rows.Add("last exit", fmt.Sprintf("replica %s on %s: %s", termtext.Printable(exit.Task), names.Short(exit.Node), termtext.Printable(cmp.Or(exit.Reason, "unknown"))))
	}
	for _, job := range s.Replaces {
		rows.Add("replaces", job.String())
	}
	if WasReplaced(st) {
		rows.Add("replaced by", s.Successor.String())
	} else if s.Successor.Defined() && !st.State.Ended() {
		rows.Add("update", s.Successor.String()+" takes over once it is ready")
	}
	return rows
}

// crashReport returns the last lines of the replica that failed last, or "" unless the service is in a crash loop.
func (p service) crashReport() string {
	s := p.st.Service
	if !s.CrashLoop || s.LastExit == nil || s.LastExit.Tail == "" {
		return ""
	}
	return fmt.Sprintf("the last lines of replica %s:\n%s", termtext.Printable(s.LastExit.Task), termtext.Escape(s.LastExit.Tail))
}
