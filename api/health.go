package api

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Level is the severity of a finding.
type Level string

// The levels of findings.
const (
	LevelOK   Level = "ok"
	LevelWarn Level = "warn" // the node works, but not as well as it should
	LevelBad  Level = "bad"  // something does not work
)

// Finding is one result of a check.
type Finding struct {
	Check string `json:"check"` // peers, port, clock, ...
	Level Level  `json:"level"`
	Text  string `json:"text"` // what was found
	Hint  string `json:"hint"` // the suggested fix, or ""
}

// Short summarizes the content that has fewer copies than requested.
type Short struct {
	Roots   int `json:"roots"`   // files and directories that were added, pinned, or put in the shared tree
	Results int `json:"results"` // results of finished jobs
	// Segments counts the pieces of spread content, that some live node is meant to keep.
	Segments int `json:"segments,omitempty"`
	Copies   int `json:"copies"`  // the lowest number of copies among them
	Keeping  int `json:"keeping"` // live nodes that store copies
}

// Text describes the under-replicated content. It returns "" if all copies exist.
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
	switch {
	case s.Segments == 1:
		what = append(what, "1 segment of a spread file")
	case s.Segments > 1:
		what = append(what, fmt.Sprintf("%d segments of spread files", s.Segments))
	}
	least := strconv.Itoa(s.Copies)
	if s.Copies == 0 {
		least = "none"
	}
	switch s.Roots + s.Results + s.Segments {
	case 0:
		return ""
	case 1:
		return what[0] + " has too few copies (" + least + ")"
	}
	return strings.Join(what, " and ") + " have too few copies (lowest: " + least + ")"
}

// Hint suggests how to restore the missing copies.
func (s Short) Hint() string {
	switch {
	case s.Roots+s.Results+s.Segments > 0 && s.Copies == 0:
		return "restart the nodes that are down (meshnode peer ls), or if all copies are damaged, store the file again (meshnode put --force)"
	case s.Keeping < protocol.DefaultCopies:
		return fmt.Sprintf("only %s: add a node (meshnode invite), or restart one that is down (meshnode peer ls)", describeStoringNodes(s.Keeping))
	}
	return "more copies will be made within ten minutes, unless the other nodes are full (meshnode peer ls --wide)"
}

func describeStoringNodes(nodes int) string {
	if nodes == 1 {
		return "one live node keeps copies"
	}
	return fmt.Sprintf("%d live nodes keep copies", nodes)
}
