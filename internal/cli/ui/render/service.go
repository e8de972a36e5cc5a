package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// WasReplaced reports whether a job is a service that an update has ended. That is no failure.
func WasReplaced(st api.JobStatus) bool {
	return st.Cause == protocol.CauseReplaced && st.Service != nil
}

// serviceState is like JobState, for a service.
func serviceState(st api.JobStatus) string {
	s := st.Service
	switch {
	case WasReplaced(st):
		return "replaced"
	case st.State.Ended():
		return string(st.State)
	}
	var notes []string
	if s.CrashLoop {
		notes = append(notes, "crash loop")
	} else if s.Restarts > 0 {
		notes = append(notes, Count(s.Restarts, "restart"))
	}
	if s.Successor.Defined() {
		notes = append(notes, "being replaced")
	}
	if s.Min == 0 && s.Wanted == 0 && s.Running == 0 {
		notes = append(notes, "idle")
	}
	if len(notes) == 0 {
		return string(st.State)
	}
	return fmt.Sprintf("%s (%s)", st.State, strings.Join(notes, ", "))
}

// ServiceFacts describes the replicas of a service, and its update.
func ServiceFacts(st api.JobStatus, names Names) Facts {
	s := st.Service
	var rows Facts
	if !st.State.Ended() {
		text := fmt.Sprintf("%d of %d ready, %d running", s.Ready, s.Wanted, s.Running)
		if s.Min != s.Max {
			text += fmt.Sprintf("; from %d to %d, by the open requests", s.Min, s.Max)
		}
		rows.Add("replicas", text)
	}
	for _, r := range s.Replicas {
		rows.Add("replica "+Printable(r.Task), Printable(string(r.State))+" on "+names.Short(r.Node))
	}
	if slices.ContainsFunc(s.Replicas, func(r api.Replica) bool { return r.State == protocol.ReplicaStarting }) {
		rows.Add("starting", "meshnode job logs shows why a replica has not passed its check")
	}
	if s.Check != "" {
		rows.Add("check", "GET "+Printable(s.Check))
	}
	rows.Add("restarts", fmt.Sprint(s.Restarts))
	if exit := s.LastExit; exit != nil {
		rows.Add("last exit", fmt.Sprintf("replica %s on %s: %s", Printable(exit.Task), names.Short(exit.Node), Printable(cmp.Or(exit.Reason, "unknown"))))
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

// CrashReport returns the last lines of the replica that failed last, or "" unless a job is a service in a crash loop.
func CrashReport(st api.JobStatus) string {
	s := st.Service
	crashes := s != nil && s.CrashLoop
	if !crashes || s.LastExit == nil || s.LastExit.Tail == "" {
		return ""
	}
	return fmt.Sprintf("the last lines of replica %s:\n%s", Printable(s.LastExit.Task), Escape(s.LastExit.Tail))
}

// StillRuns says that a version of a service or schedule has not ended, and how to end it with the given program.
func StillRuns(st api.JobStatus, names Names, command string) string {
	kind := "schedule"
	if st.Service != nil {
		kind = "service"
	}
	return fmt.Sprintf("another %s named %q, submitted by %s, still runs; end it with: %s job cancel %s",
		kind, st.Name, names.Short(st.Submitter), command, st.Job)
}
