package consensus

import "time"

// Probe is a Machine that checks whether a register can serve, without reading its value. It fails
// with ErrDeleted and *NoMajorityError.
type Probe struct {
	rounds
	started bool
}

// NewProbe returns a Probe that starts in the epoch c.
func NewProbe(env Env, c Config) *Probe { return &Probe{Env: env, config: c} }

// Tick starts the probe.
func (p *Probe) Tick(now time.Time) []*Call {
	if p.started {
		return nil
	}
	p.started = true
	return p.askNewest(now, OpStatus, func(_ time.Time, rs responses) []*Call {
		switch {
		case p.isDeleted(rs):
			return p.end(ErrDeleted)
		case !p.config.IsMajority(rs.count((*Response).votes)):
			return p.end(p.noMajority(rs))
		}
		return p.end(nil)
	})
}
