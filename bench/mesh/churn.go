package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/bench/fleet"
)

const (
	// joinTime is how long a started node may take to answer.
	joinTime = time.Minute
	// submitters is how many jobs run at once.
	submitters = 2
)

// crew is who is alive while nodes come and go. Its methods may be called from
// any goroutine.
type crew struct {
	mu   sync.Mutex
	list []*hand
}

// hand is one node that has come.
type hand struct {
	*fleet.Member
	ready  time.Time // when it answered
	killed time.Time // zero while it lives
}

func (c *crew) add(m *fleet.Member, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = append(c.list, &hand{Member: m, ready: now.Round(0)})
}

// living are those that have not been killed.
func (c *crew) living() []hand {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []hand
	for _, h := range c.list {
		if h.killed.IsZero() {
			out = append(out, *h)
		}
	}
	return out
}

// all are the killed ones too.
func (c *crew) all() []hand {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]hand, 0, len(c.list))
	for _, h := range c.list {
		out = append(out, *h)
	}
	return out
}

// lives reports whether m has not been killed.
func (c *crew) lives(m *fleet.Member) bool {
	for _, h := range c.living() {
		if h.Member == m {
			return true
		}
	}
	return false
}

// anyone picks one that lives.
func (c *crew) anyone() *fleet.Member {
	list := c.living()
	return list[rand.IntN(len(list))].Member
}

// inviter picks one that lives and is nearest to the founder: a chain of invitations has a
// limit, which anyone's would reach.
func (c *crew) inviter() *fleet.Member {
	return slices.MinFunc(c.living(), func(a, b hand) int { return a.Depth - b.Depth }).Member
}

// kill ends one that lives, and notes it first: nobody may take its silence for
// a fault of somebody else.
func (c *crew) kill(m *fleet.Member, now time.Time) {
	c.mu.Lock()
	for _, h := range c.list {
		if h.Member == m {
			h.killed = now.Round(0)
		}
	}
	c.mu.Unlock()
	m.Kill()
}

// churn kills a node and starts one, again and again, while jobs run and
// somebody looks whether any node that lives is missing in the view of another.
func churn(ctx context.Context, t *trial) error {
	if err := t.start(ctx, fleet.Config{}); err != nil {
		return err
	}
	c := &crew{}
	for _, m := range t.fleet.Members {
		c.add(m, time.Now())
	}
	w := &watch{crew: c, gone: map[pair]bool{}, since: map[pair]time.Time{}}
	j := &jobs{crew: c, dir: t.dir}
	// Whoever runs beside the killing ends by itself once that is over.
	over, stop := context.WithCancel(ctx)
	defer stop()
	var beside sync.WaitGroup
	errs := make([]error, 1+submitters)
	beside.Go(func() { errs[0] = w.run(ctx, over.Done()) })
	for i := range submitters {
		beside.Go(func() { errs[1+i] = j.run(ctx, over.Done(), i) })
	}
	changes, err := t.turnOver(ctx, c)
	stop()
	beside.Wait()
	t.res.say("nodes killed, and as many started", "", float64(changes))
	w.report(&t.res)
	j.report(&t.res)
	return errors.Join(append(errs, err)...)
}

// turnOver kills a node and starts one, every so often, and returns how many.
func (t *trial) turnOver(ctx context.Context, c *crew) (changes int, err error) {
	var joining sync.WaitGroup
	var mu sync.Mutex
	var failed error
	defer func() {
		joining.Wait()
		err = errors.Join(err, failed)
	}()
	for end := time.Now().Add(t.churn); time.Now().Before(end); changes++ {
		next := time.Now().Add(t.every)
		c.kill(c.anyone(), time.Now())
		m, err := t.fleet.Add(ctx, c.inviter())
		if err != nil {
			return changes, err
		}
		joining.Go(func() {
			ctx, cancel := context.WithTimeoutCause(ctx, joinTime, fmt.Errorf("node %d did not join within %s", m.Index, joinTime))
			defer cancel()
			if err := m.Connect(ctx); err != nil {
				mu.Lock()
				failed = errors.Join(failed, err)
				mu.Unlock()
				return
			}
			c.add(m, time.Now())
		})
		if err := sleep(ctx, time.Until(next)); err != nil {
			return changes, err
		}
	}
	return changes, nil
}
