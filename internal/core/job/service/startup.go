package service

import (
	"errors"
	"time"
)

const (
	// noteGap is the least time before a note, so that a quick start has none.
	noteGap = 5 * time.Second
	// noteAgain is when an unchanged failure is repeated, because the replica's own lines bury it.
	noteAgain = time.Minute
)

// startupLog tells the user why a replica that is starting is not ready yet.
type startupLog struct {
	note func(text string)
	last string    // the failure in the last note
	at   time.Time // of that note, or of the start
}

// record takes the result of a check.
func (l *startupLog) record(now time.Time, err error) {
	if err == nil {
		if l.last != "" {
			l.note("the replica is ready")
		}
		return
	}
	why := err.Error()
	if errors.Is(err, ErrNotListening) {
		why = "it does not listen on $PORT, the port of --port"
	}
	pause := noteGap
	if why == l.last {
		pause = noteAgain
	}
	if now.Sub(l.at) >= pause {
		l.note("the replica is not ready yet: " + why)
		l.last = why
		l.at = now
	}
}
