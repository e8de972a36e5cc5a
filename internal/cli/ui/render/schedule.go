package render

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
)

// schedule presents a script that runs at given times. Its commands are its runs.
type schedule struct{ st api.JobStatus }

func (p schedule) summary() Summary {
	st := p.st
	s := script(p).summary()

	// The total counts all future runs.
	s.Fraction = quantity.Count(st.CommandsDone, "run")
	s.HasBar = false

	s.ShortState = StateWord(st) // without the failed runs, which later ones supersede
	if next := st.Schedule.Next; !next.IsZero() {
		s.NextStart = st.Schedule.Cron + "; next run " + Time(&next)
	}
	return s
}

func (p schedule) description(names Names) Description {
	st := p.st
	d := script(p).description(names)

	d.Runs.Add("schedule", fmt.Sprintf("%s, until %s", termtext.Printable(st.Schedule.Cron), Time(st.Lapses)))
	d.Runs.Add("runs", fmt.Sprintf("%d ended, %d of them failed; %d skipped; list them with: meshnode job runs %s",
		st.CommandsDone, st.CommandsFailed, st.Schedule.Skipped, st.Job))
	if st.Schedule.LatestFailed {
		d.Runs.Add("latest run", "failed")
	}
	return d
}
