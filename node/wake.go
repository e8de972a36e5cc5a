package node

import "time"

// sleptAfter is how long the loop must have stood still for this node to have slept: after
// so long the others have closed their connections to it. One that is only busy is not
// to be held back further.
const sleptAfter = 5 * time.Second

// now is the time of the loop's next step. When this node has slept since the last one, the
// stewards of its jobs hear of that first.
func (l *loop) now() time.Time {
	now, before := time.Now(), l.stepped
	l.stepped = now.Round(0) // the monotonic clock stands still while a machine is suspended
	if !before.IsZero() && l.stepped.Sub(before) >= sleptAfter {
		for _, id := range l.openIDs() {
			l.perform(now, l.jobs[id].steward.Woke(now))
		}
	}
	return now
}
