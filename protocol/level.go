package protocol

import (
	"slices"
	"strconv"
)

// Level says which features of the protocol a node has. Each level includes those below it. Unlike the labels of
// abilities, such as LabelImages, it depends only on the node's release.
//
// A node states its level among its labels, and a job requires one in the same way, because the coordinators of
// every release compare those.
type Level int

// The levels. A feature that a node of an earlier level would get wrong needs a new one, or the current one if no
// release has that yet.
const (
	// levelLabeled is that of the releases that have a label for each feature instead; see features.
	levelLabeled Level = 1
	// LevelOverrides is that of the nodes that obey Manifest.Overrides.
	LevelOverrides Level = 2
	// LevelAttempts is that of the nodes that delay attempts, blame nodes and report their crashes.
	LevelAttempts Level = 2
	// LevelCalls is that of the nodes that run durable calls, read a CallHeader and obey Stage.Generates.
	LevelCalls Level = 2
	// LevelSmallJobs is that of the nodes that serve CommitSmallCall and confirm roots in an Ack.
	LevelSmallJobs Level = 3

	// CurrentLevel is that of this release.
	CurrentLevel = LevelSmallJobs
)

// Label returns the label that a job requires in order to run only on nodes of at least this level.
func (l Level) Label() string { return "meshnode/level-" + strconv.Itoa(int(l)) }

// Labels returns all labels by which a node states this level, the newest first.
func (l Level) Labels() (labels []string) {
	for ; l > levelLabeled; l-- {
		labels = append(labels, l.Label())
	}
	for _, f := range slices.Backward(features[:]) {
		if f.label != "" {
			labels = append(labels, f.label)
		}
	}
	return labels
}
