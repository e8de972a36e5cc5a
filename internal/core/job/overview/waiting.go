package overview

import (
	"regexp"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

var (
	// jobInCommand matches a command that takes a job's ID, and captures all but the start of that ID.
	jobInCommand = regexp.MustCompile(`\b(meshnode job \w+ )bafy[a-z2-7]{47}([a-z2-7]{8})\b`)
	// utcTime matches a time as a coordinator writes it, with its preposition, or else a user's text in quotes.
	utcTime = regexp.MustCompile(`"(?:[^"\\]|\\.)*"| (?:at|since|until) \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`)
)

// WithShortCommands abbreviates the job IDs in the commands that a message suggests. The commands stay valid.
func WithShortCommands(text string) string { return jobInCommand.ReplaceAllString(text, "$1$2") }

// WithTimesIn converts the times in a message to a time zone. It leaves those in the names of jobs alone.
func WithTimesIn(text string, zone *time.Location) string {
	return utcTime.ReplaceAllStringFunc(text, func(match string) string {
		at := strings.LastIndex(match, " ") + 1
		t, err := time.Parse(time.RFC3339, match[at:])
		if err != nil {
			return match
		}
		return match[:at] + t.In(zone).Format(time.DateTime)
	})
}

// SplitWaiting splits off the last clause of the reason for a wait, if that says what a user can do about nodes
// that are out of reach. A monitor gives it a line of its own, so that it is neither overlooked nor cut off.
func SplitWaiting(cause protocol.Cause, waiting string) (reason, remedy string) {
	const separator = "; "
	at := strings.LastIndex(waiting, separator)
	if cause != protocol.CauseAway || at < 0 || !strings.Contains(waiting[at:], " meshnode ") {
		return waiting, ""
	}
	return waiting[:at], waiting[at+len(separator):]
}

// UnassignedTasks counts the tasks that wait for a node. They stay with their coordinator, so no node counts them
// as queued. The page's unassignedTasks must agree.
func UnassignedTasks(j api.JobStatus) int {
	isHeldUp := j.Waiting != "" && !WaitsAsPlanned(j.Cause, j.Waiting)
	isStalled := isHeldUp && j.Running == 0 && j.Service == nil // a service may be idle
	waitsForNode := j.Place > 0 || j.Cause == protocol.CauseNoNode || isStalled
	unfinished := j.Total - j.Done
	switch {
	case j.State.Ended() || !waitsForNode:
		return 0
	case j.Service != nil || j.Schedule.Repeats(): // its other tasks are spare replicas or later runs
		return 1
	case j.Commands:
		unfinished = j.Parts - j.CommandsDone
	}
	return max(0, unfinished-j.Running-j.Queued)
}

// WaitsForNode reports whether it is up to the nodes that a job's next task does not start.
func WaitsForNode(j api.JobStatus) bool {
	if j.State.Ended() {
		return false
	}
	isAboutNodes := j.Cause == "" || j.Cause == protocol.CauseNoNode || j.Cause == protocol.CauseOther
	isHeldUp := j.Waiting != "" && !WaitsAsPlanned(j.Cause, j.Waiting)
	return j.Place > 0 || isHeldUp && isAboutNodes
}
