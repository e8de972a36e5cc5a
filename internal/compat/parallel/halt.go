package parallel

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Halt is the condition under which a run stops early.
type Halt struct {
	When    When
	What    string  // fail, success or done
	Count   int     // threshold as a number of commands
	Percent float64 // threshold as a percentage of all commands; 0 to use Count
}

// When selects how a run stops.
type When string

const (
	Never When = "never"
	Soon  When = "soon" // start no more commands, and let running ones finish
	Now   When = "now"  // kill running commands
)

// ParseHalt parses the value of --halt: never, or WHEN,WHAT=N, where WHEN is now or soon, WHAT is
// fail, success or done, and N is a number or a percentage. It also accepts the legacy forms 0, 1
// and 2.
func ParseHalt(text string) (Halt, error) {
	switch text {
	case "", "never", "0":
		return Halt{When: Never}, nil
	case "1":
		text = "soon,fail=1"
	case "2":
		text = "now,fail=1"
	}
	wrong := fmt.Errorf("--halt takes never, or now or soon with fail=N, success=N or done=N, where N may be a percentage, like soon,fail=10%%; not %q", text)
	when, rest, _ := strings.Cut(text, ",")
	what, n, _ := strings.Cut(rest, "=")
	h := Halt{When: When(when), What: what}
	knownWhen := h.When == Soon || h.When == Now
	knownWhat := what == "fail" || what == "success" || what == "done"
	if !knownWhen || !knownWhat {
		return Halt{}, wrong
	}
	var err error
	if percent, is := strings.CutSuffix(n, "%"); is {
		h.Percent, err = strconv.ParseFloat(percent, 64)
		if err != nil || !(h.Percent > 0 && h.Percent <= 100) {
			return Halt{}, wrong
		}
		return h, nil
	}
	if h.Count, err = strconv.Atoi(n); err != nil || h.Count < 1 {
		return Halt{}, wrong
	}
	return h, nil
}

// Tally counts the outcomes of a run's commands.
type Tally struct {
	Total, Failed, Succeeded int
	LastFailed               int // exit status of the last failed command
}

// Reached reports whether the run should stop.
func (h Halt) Reached(t Tally) bool {
	n := 0
	switch h.What {
	case "fail":
		n = t.Failed
	case "success":
		n = t.Succeeded
	case "done":
		n = t.Failed + t.Succeeded
	}
	switch {
	case h.When == Never:
		return false
	case h.Percent > 0:
		return t.Total > 0 && float64(n)*100 >= h.Percent*float64(t.Total)
	}
	return n >= h.Count
}

// maxStatus is the exit status for more than 100 failures.
const maxStatus = 101

// Status returns a run's exit status: the number of failed commands, or 101 for more than 100. For
// a halted run, pass the tally from the moment of the halt. The status is then the last command's
// for fail=1 and done=1, the percentage of failures for fail=N% and done=N%, and 0 for success.
func (h Halt) Status(t Tally) int {
	if h.Reached(t) {
		switch {
		case h.What == "success":
			return 0
		case h.Percent > 0:
			return int(math.Ceil(float64(t.Failed) * 100 / float64(t.Total)))
		case h.Count == 1:
			return t.LastFailed
		}
	}
	return min(t.Failed, maxStatus)
}
