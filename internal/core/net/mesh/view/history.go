package view

import "time"

// history summarizes a member's state changes. It lets a caller measure detection times or find a
// flapping member afterward, without polling.
type history struct {
	state     string
	since     time.Time // when state last changed
	turned    time.Time // when the member last became alive or stopped being alive
	suspected int       // how often it became suspect
	died      int       // how often it became dead
}

// observe records the member's current state.
func (p *history) observe(state string, now time.Time) {
	if state == p.state {
		return
	}
	if state == StateAlive || p.state == StateAlive || p.state == "" {
		p.turned = now
	}
	switch state {
	case StateSuspect:
		p.suspected++
	case StateDead:
		p.died++
	}
	p.state, p.since = state, now
}
