package api

import (
	"fmt"
	"strings"
)

// Exposure describes what would be unavailable if all portable nodes of a region left now. It is the zero value
// unless the region has both portable and stationary storing members.
type Exposure struct {
	Members    int `json:"members"`    // portable storing members, online or not
	Portable   int `json:"portable"`   // those that are live
	Stationary int `json:"stationary"` // live stationary storing nodes; without one, nothing is counted

	// Files, Keys and Jobs count what a live portable node has, and no live stationary one.
	Files int `json:"files"` // files and directories that were added, pinned, or put in the shared tree
	Keys  int `json:"keys"`  // keys, and paths of the shared tree
	Jobs  int `json:"jobs"`  // jobs with such inputs, logs or final results
	// Incomplete reports that the counts are lower bounds, as when a portable node has not responded in time.
	Incomplete bool `json:"incomplete"`

	// Ranked reports that the region has begun to keep its data on stationary nodes first.
	Ranked bool `json:"ranked"`
	// Full names the live stationary nodes that have no room for copies.
	Full []string `json:"full,omitempty"`
}

// AtRisk reports whether something is known to depend on the portable nodes.
func (e Exposure) AtRisk() bool {
	return e.Files+e.Keys+e.Jobs > 0 || e.Portable > 0 && e.Stationary == 0
}

// Text says what would be unavailable. It returns "" for the zero value.
func (e Exposure) Text() string {
	switch {
	case e.Members == 0:
		return ""
	case e.Portable == 0:
		return "none is online"
	case e.Stationary == 0:
		return "no stationary node is online, so what is written now stays on portable nodes"
	case !e.AtRisk() && e.Incomplete:
		return "some have not said yet what only they hold"
	case !e.AtRisk():
		return "if all of them left now, every file, key and job would stay available"
	}

	var what []string
	add := func(n int, one, many string) {
		if n == 1 {
			what = append(what, "1 "+one)
		} else if n > 1 {
			what = append(what, fmt.Sprintf("%d %s", n, many))
		}
	}
	add(e.Files, "file", "files")
	add(e.Keys, "key or path", "keys and paths")
	add(e.Jobs, "job", "jobs")
	list := strings.Join(what, ", ")
	if e.Incomplete {
		list = "at least " + list
	}
	return "if all of them left now, this would be unavailable: " + list
}

// Hint says how to stop depending on the portable nodes. It returns "" unless something is at risk.
func (e Exposure) Hint() string {
	switch {
	case !e.AtRisk():
		return ""
	case e.Stationary == 0:
		return "it is copied when a stationary node is reachable again"
	case len(e.Full) > 0:
		return "free some space on " + strings.Join(e.Full, ", ")
	}
	return "keep them online while it is copied; if this lasts, check the free space of the stationary nodes (meshnode df)"
}
