package protocol

import (
	"errors"
	"time"
)

// Schedule gives a job's scripts their earliest start times.
type Schedule struct {
	Begin time.Time `cbor:"1,keyasint,omitzero" json:"begin,omitzero"`
}

// IsZero reports whether the scripts may start at once.
func (s Schedule) IsZero() bool { return s.Begin.IsZero() }

func (m *Manifest) checkSchedule() error {
	if !m.Schedule.IsZero() && !m.Policy.Script {
		return errors.New("only scripts can have start times")
	}
	return nil
}
