package resource

import "sync"

// Claim is a run's membership in its node's Budget. A nil Claim belongs to a run without a budget, and is never evicted.
type Claim struct{ run *budgetRun }

// Join counts the run in the process child against its node's budget until Leave is called.
func (l MemoryLimit) Join(child int) *Claim {
	b := l.share.Budget
	if b == nil {
		return nil
	}
	r := &budgetRun{Share: l.share, child: child, wasm: l.wasm, limit: l.Bytes, evicted: make(chan *Shortage, 1)}
	b.update(func() { b.runs[r] = true })
	return &Claim{r}
}

// Evicted returns a channel that receives a value if the run must be killed.
func (c *Claim) Evicted() <-chan *Shortage {
	if c == nil {
		return nil
	}
	return c.run.evicted
}

// Leave ends the claim.
func (c *Claim) Leave() {
	if c == nil {
		return
	}
	b := c.run.Budget
	b.update(func() {
		delete(b.runs, c.run)
		delete(b.suspended, c.run)
	})
}

// Suspend says that the run's processes are stopped, and have no work. The budget measures them one last time, and
// evicts them as soon as any work needs their memory, whatever they have reserved.
func (c *Claim) Suspend() {
	if c == nil {
		return
	}
	r, b := c.run, c.run.Budget
	used := descendantMemory(r.child, 0)
	b.update(func() {
		if b.runs[r] {
			delete(b.runs, r)
			b.suspended[r] = used
		}
	})
}

// Resume undoes Suspend, if that was called. It reports false if the run has been evicted, or has left.
func (c *Claim) Resume() (isCounted bool) {
	if c == nil {
		return true
	}
	r, b := c.run, c.run.Budget
	b.update(func() {
		if _, ok := b.suspended[r]; ok {
			delete(b.suspended, r)
			b.runs[r] = true
		}
		isCounted = b.runs[r]
	})
	return isCounted
}

// JoinInProcess counts work that runs in the node's own process, such as a Go function, until leave is called. The
// budget cannot limit such work, but evicts suspended runs for it. A nil Budget counts nothing.
func (b *Budget) JoinInProcess(reserved int64) (leave func()) {
	if b == nil {
		return func() {}
	}
	b.update(func() {
		b.inProcess.count++
		b.inProcess.reserved += reserved
	})
	return sync.OnceFunc(func() {
		b.update(func() {
			b.inProcess.count--
			b.inProcess.reserved -= reserved
		})
	})
}
