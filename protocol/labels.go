package protocol

import "slices"

// MaxAllLabels limits the labels of a node together with its automatic ones. It leaves room for later releases.
const MaxAllLabels = 2 * MaxLabels

// Fitted returns a node's capabilities with at most MaxLabels labels, since every release refuses a message with
// more. HeldAnswer.AllLabels carries the rest.
//
// The labels must be the user's, followed by the automatic ones with the least important first, and by the platform.
func (n Needs) Fitted() Needs {
	excess := len(n.Labels) - MaxLabels
	if excess <= 0 {
		return n
	}
	const platformLabels = 2
	automatic := len(n.Labels) - platformLabels
	for automatic > 0 && IsCapability(n.Labels[automatic-1]) {
		automatic--
	}

	if automatic+platformLabels > MaxLabels {
		n.Labels = slices.Clip(n.Labels[:min(automatic, MaxLabels)])
	} else {
		n.Labels = slices.Concat(n.Labels[:automatic], n.Labels[automatic+excess:])
	}
	return n
}
