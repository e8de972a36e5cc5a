package protocol

import (
	"strconv"
	"strings"
)

// Level says which features of the protocol a node has. Each level includes those below it. Unlike the labels of
// abilities, such as LabelImages, it depends only on the node's release.
//
// A node states its level among its labels, and a job requires one in the same way.
type Level int

// The levels. A feature that a node of an earlier level would get wrong needs a new one, or the current one if no
// release has that yet.
const (
	// LevelAttempts is the lowest Manifest.Level whose job delays attempts and blames nodes.
	LevelAttempts Level = 2

	// LevelSealing is the lowest level at which a node takes sealed variables of any name and size, also with Policy.Memo.
	LevelSealing Level = 4

	// LevelChoices is the lowest level at which a node follows a Resolved fact.
	LevelChoices Level = 4

	// LevelVoters is the lowest level at which a node keeps keys on voters.
	LevelVoters Level = 4

	// CurrentLevel is that of this release. Every member has at least level 3, which is that of 0.6.0.
	CurrentLevel Level = 4
)

// labelPreemption is the only sign that some stored jobs are preemptible; see Manifest.Preemptible.
const labelPreemption = "meshnode/preemption"

// frozenLabels stand for level 1, which had a label for each feature. Every node announces them, because stored jobs
// and the jobs of 0.6.0 require them. Add none.
var frozenLabels = [...]string{
	labelPreemption, "meshnode/checkpoints", "meshnode/schedules", "meshnode/sealed-env", "meshnode/places",
	"meshnode/environments", "meshnode/filesets", "meshnode/resident",
}

// Label returns the label that a job requires in order to run only on nodes of at least this level.
func (l Level) Label() string { return "meshnode/level-" + strconv.Itoa(int(l)) }

// Labels returns all labels by which a node states this level, the newest first.
func (l Level) Labels() (labels []string) {
	for ; l > 1; l-- {
		labels = append(labels, l.Label())
	}
	return append(labels, frozenLabels[:]...)
}

// IsCapability reports whether a label is one that nodes give themselves, such as that of a Level.
func IsCapability(label string) bool { return strings.HasPrefix(label, "meshnode/") }
