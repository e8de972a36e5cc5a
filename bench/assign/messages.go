package main

import "github.com/meshnode/meshnode/node"

// use is what all nodes of a mesh have used since they started.
type use struct {
	sent      map[string]int64 // messages by kind, as the nodes count them
	processor float64          // seconds
}

func useOf(nodes []node.Status, processor float64) use {
	u := use{map[string]int64{}, processor}
	for _, n := range nodes {
		for kind, count := range n.Sent {
			u.sent[kind] += count
		}
	}
	return u
}

// since is how much more there is now than before.
func since(before, now map[string]int64) map[string]int64 {
	more := map[string]int64{}
	for kind, count := range now {
		if d := count - before[kind]; d > 0 {
			more[kind] = d
		}
	}
	return more
}

// perTask is how many messages a task took, of those that all nodes sent from
// the first submission until the last job's end was known.
func (r result) perTask() float64 {
	if len(r.Messages) == 0 || r.Tasks == 0 {
		return unknown
	}
	var sum int64
	for _, n := range r.Messages {
		sum += n
	}
	return float64(sum) / float64(r.Tasks)
}
