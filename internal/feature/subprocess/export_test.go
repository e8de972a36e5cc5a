package subprocess

// These are for the tests that run commands, which this package cannot import.

const (
	Window     = window
	MaxWaiting = maxWaiting
)

// IdleChildren returns the IDs of the children that wait for a task.
func (p *Pool) IdleChildren() (pids []int) {
	p.children.take(func(c *child) bool {
		pids = append(pids, c.pid())
		return false
	})
	return pids
}

// StopIdleChildren stops them, and waits until they have exited.
func (p *Pool) StopIdleChildren() {
	p.children.trim(0)
	p.group.Wait()
}

// IsSuspended reports whether the pool has stopped the worker's processes.
func (w *Worker) IsSuspended() bool { return w.suspension.isFrozen() }

// AddWaiting pretends that n more runs wait for their turn.
func (p *Pool) AddWaiting(n int64) { p.waiting.Add(n) }
