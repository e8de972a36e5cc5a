package parallel

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Halt says when a run ends before all of its commands have run.
type Halt struct {
	When    When
	What    string  // fail, success or done
	Count   int     // of them
	Percent float64 // of them, of all commands; 0 for Count
}

// When says what happens then.
type When string

const (
	Never When = "never"
	Soon  When = "soon" // what runs goes on to its end, and nothing more begins
	Now   When = "now"  // what runs is killed
)

// ParseHalt reads what --halt takes: never, or WHEN,WHAT=N with WHEN now or soon,
// WHAT fail, success or done, and N a number or a percentage; also 0, 1 and 2, as
// they were once written.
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
	if h.When != Soon && h.When != Now || what != "fail" && what != "success" && what != "done" {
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

// Tally counts how commands of a run have ended.
type Tally struct {
	Total, Failed, Succeeded int
	LastFailed               int // exit status of the one that failed last
}

// Reached reports whether the run is to end.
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

// maxStatus stands for more failures than an exit status counts.
const maxStatus = 101

// Status is the exit status of a run: how many commands failed, 101 for more than
// 100. Where it halted, the tally is that of the moment when the halt was reached, and
// the status of fail=1 and done=1 that of the command that ended, of fail=N% and done=N%
// the percentage that failed, and of success 0.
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
