package subprocess

import (
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
)

// A run ends in one way, whether it has timed out or its caller has stopped it. The child sends all of the
// command's processes SIGTERM, waits up to the grace period for them to exit, and kills those that remain.
// The parent kills a child that takes much longer than that.

// maxCallWait bounds the time for which a child may wait for its parent.
const maxCallWait = 24 * time.Hour

// postponeKill gives a stopped child more time than endGrace from now.
func (t *running) postponeKill(extra time.Duration) {
	t.killAfter.Store(new(time.Now().Add(endGrace + extra)))
}

// tell sends the child a small frame, or kills it if it does not read. It leaves no deadline behind, because
// other frames may follow much later: during a grace period, or while the child reports.
func (t *running) tell(kind frame.Kind, content ...byte) {
	t.telling.Lock()
	defer t.telling.Unlock()
	_ = t.child.in.SetWriteDeadline(time.Now().Add(endGrace))
	defer func() { _ = t.child.in.SetWriteDeadline(time.Time{}) }()
	if t.child.Send(kind, content) != nil {
		t.child.kill()
	}
}

// enforceStop makes sure that a stopped command ends. It returns when the task is done.
func (t *running) enforceStop() {
	abort, closing, hurried := t.run.Abort, t.closing, false
	for wait := endGrace; wait > 0; {
		select {
		case <-t.done:
			return
		case <-abort:
		case <-closing:
		case <-time.After(min(wait, endGrace)):
			wait = 0
			if !hurried && t.killAfter.Load() != nil {
				wait = time.Until(*t.killAfter.Load())
			}
			continue
		}
		abort, closing, hurried, wait = nil, nil, true, endGrace
		t.tell(frameStop)
	}
	t.child.kill()
}
