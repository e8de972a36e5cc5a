package consensus

import "time"

// deleteTimeout bounds the wait of a deletion for a move to finish.
const deleteTimeout = 10 * time.Second

// Deletion is a Machine that deletes a register. It succeeds once the replicas that are left in the
// newest epoch are no majority. They can then neither serve nor seal, so no later epoch begins.
type Deletion struct {
	rounds
	deadline time.Time
	retryAt  time.Time // zero while a round is in flight
}

// NewDeletion returns a Deletion that starts in the epoch c.
func NewDeletion(env Env, c Config) *Deletion { return &Deletion{Env: env, config: c} }

// Tick starts the deletion, and repeats it during a move.
func (d *Deletion) Tick(now time.Time) []*Call {
	switch {
	case d.deadline.IsZero():
		d.deadline = now.Add(deleteTimeout)
	case d.ended || d.retryAt.IsZero() || now.Before(d.retryAt):
		return nil
	}
	d.retryAt = time.Time{}
	return d.askNewest(now, OpDelete, d.count)
}

func (d *Deletion) count(now time.Time, rs responses) []*Call {
	gone := rs.count(func(r *Response) bool { return r.is(Done) || r.missing() })
	moving := rs.count(func(r *Response) bool { return r.is(Sealed) }) > 0
	switch {
	case d.config.blocks(gone):
		return d.end(nil)
	case moving && now.Before(d.deadline):
		d.retryAt = now.Add(resendDelay)
		return nil
	}
	return d.end(d.noMajority(rs))
}
