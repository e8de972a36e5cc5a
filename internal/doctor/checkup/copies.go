package checkup

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Short is how much of what a mesh keeps has fewer copies than it is to have.
type Short struct {
	Roots   int `json:"roots"`   // files and folders, as they were added, pinned, or put in the shared tree
	Results int `json:"results"` // of jobs that have ended
	Copies  int `json:"copies"`  // of that of all these which has fewest
	Keeping int `json:"keeping"` // live nodes that keep copies
}

// Text says how much has too few copies; "" when nothing has.
func (s Short) Text() string {
	var what []string
	switch {
	case s.Roots == 1:
		what = append(what, "1 file or folder")
	case s.Roots > 1:
		what = append(what, fmt.Sprintf("%d files and folders", s.Roots))
	}
	switch {
	case s.Results == 1:
		what = append(what, "the result of 1 job")
	case s.Results > 1:
		what = append(what, fmt.Sprintf("the results of %d jobs", s.Results))
	}
	least := strconv.Itoa(s.Copies)
	if s.Copies == 0 {
		least = "none"
	}
	switch s.Roots + s.Results {
	case 0:
		return ""
	case 1:
		return what[0] + " has too few copies (" + least + ")"
	}
	return strings.Join(what, " and ") + " have too few copies (one of them " + least + ")"
}

// Hint is what to do then.
func (s Short) Hint() string {
	switch {
	case s.Roots+s.Results > 0 && s.Copies == 0:
		return "start the nodes again that are down (meshnode peer ls)"
	case s.few():
		return fmt.Sprintf("only %s: start another one (meshnode invite), or one that is down (meshnode peer ls)", keep(s.Keeping))
	}
	return "more are made within ten minutes, unless the others have no room (meshnode peer ls --wide)"
}

// few reports whether there are fewer nodes than copies.
func (s Short) few() bool { return s.Keeping < protocol.DefaultCopies }

func keep(nodes int) string {
	if nodes == 1 {
		return "one live node keeps copies"
	}
	return fmt.Sprintf("%d live nodes keep copies", nodes)
}

// atBest reports whether each live node has one of everything: no more can be made.
func (s Short) atBest() bool {
	return s.few() && s.Copies >= s.Keeping
}

// copies tells what has too few. Lost is how many other members are dead: where this node
// alone is left of several, its disk is all that there is.
func copies(s Short, lost int) []Finding {
	switch {
	case s.Text() == "":
		return nil
	case s.atBest() && (s.Copies > 1 || lost == 0):
		return []Finding{ok("copies", "%s; %s", s.Text(), s.Hint())}
	}
	return []Finding{trouble("copies", Warn, s.Text(), s.Hint())}
}
