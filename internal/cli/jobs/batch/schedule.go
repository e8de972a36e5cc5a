package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/internal/frontend/starttime"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// DefaultKeepRuns is a month of nightly runs.
	DefaultKeepRuns = 30
	// lastRunTime is how long a schedule outlasts its latest possible start. It is taken from the time for
	// which its result is kept.
	lastRunTime = 24 * time.Hour
	// zonedTime is the layout of start times.
	zonedTime = "Mon 2006-01-02 15:04:05 MST"
)

// StartOptions holds the options of meshnode submit that say when a job starts, apart from --after.
type StartOptions struct {
	Cron, Begin, Timezone  string
	KeepRuns               int
	AfterAny, AfterFailure []string // IDs or names of jobs

	directed []sbatch.Dependency // by options of sbatch
	zone     *time.Location
}

// planStart sets the job's start times.
func (s *Submission) planStart(now time.Time) (err error) {
	if s.zone, err = starttime.Zone(s.Timezone); err != nil {
		return fmt.Errorf("--timezone: %w", err)
	}
	begin, life := now, cmp.Or(s.Spec.Expire, script.MaxRunTime)
	if s.Begin != "" {
		if begin, err = starttime.Begin(s.Begin, s.zone, now); err != nil {
			return fmt.Errorf("--begin %s: %w", s.Begin, err)
		}
	}
	switch expiry := now.Add(life); {
	case !begin.Before(expiry):
		return fmt.Errorf("--begin %s: the job expires before that, on %s; see --expire", s.Begin, expiry.In(s.zone).Format(zonedTime))
	case s.Cron == "" && begin.After(now):
		s.Spec.Schedule.Begin = begin.UTC()
		return nil
	case s.Cron == "":
		return nil
	case len(s.Array.Indexes) > 0:
		return errors.New("--cron repeats one script, so it cannot be combined with an array")
	case begin.Before(now):
		begin = now
	}
	s.Spec.Schedule, err = starttime.Cron(s.Cron, s.zone, begin, now.Add(life), s.KeepRuns)
	if err != nil {
		return fmt.Errorf("--cron: %w", err)
	}
	s.Spec.Expire = life + lastRunTime
	s.Spec.Keep = protocol.KeepFor - lastRunTime
	return nil
}

// describeStart prints when the job starts and, if it repeats, when it ends.
func (s *Submission) describeStart(w io.Writer) {
	schedule := s.Spec.Schedule
	format := func(t time.Time) string { return t.In(s.zone).Format(zonedTime) }
	switch {
	case schedule.Repeats():
		starts := schedule.Starts()
		fmt.Fprintf(w, "meshnode: schedule %s; the next run is on %s\n", render.Printable(schedule.Cron), format(schedule.Begin))
		fmt.Fprintf(w, "meshnode: it ends on %s, after %s, and keeps the logs and files of the last %d\n",
			format(time.Unix(starts[len(starts)-1], 0)), render.Count(len(starts), "run"), schedule.Keep)
	case !schedule.IsZero():
		fmt.Fprintf(w, "meshnode: the job starts on %s, or later if no node has room\n", format(schedule.Begin))
	case s.Begin != "" && s.Begin != "now":
		fmt.Fprintf(w, "meshnode: the job starts at once, because --begin %s has passed\n", render.Printable(s.Begin))
	}
}

// warnOtherVersions names the jobs that a new schedule was probably meant to replace.
func warnOtherVersions(ctx context.Context, c *localapi.Client, command string, job protocol.CID, name string, stderr io.Writer) {
	versions, err := resolve.OpenVersions(ctx, c, name)
	if err != nil {
		fmt.Fprintf(stderr, "meshnode: warning: cannot tell whether another schedule has this name: %v\n", err)
	}
	for _, st := range versions {
		if st.Job != job {
			fmt.Fprintln(stderr, "meshnode: warning: "+render.StillRuns(st, render.FetchNames(ctx, c), command))
		}
	}
}

// resolveDependencies sets the jobs that a submission waits for, and their conditions.
func resolveDependencies(ctx context.Context, c *localapi.Client, s *Submission) error {
	var all []sbatch.Dependency
	add := func(names []string, condition protocol.Condition) {
		for _, name := range names {
			all = append(all, sbatch.Dependency{Job: name, Condition: condition})
		}
	}
	add(s.After, protocol.AfterSuccess)
	add(s.AfterAny, protocol.AfterAny)
	add(s.AfterFailure, protocol.AfterFailure)
	var jobs []protocol.CID
	var conditions []protocol.Condition
	for _, d := range slices.Concat(all, s.directed) {
		job, err := resolveDependency(ctx, c, d)
		if err != nil {
			return err
		}
		switch at := slices.Index(jobs, job); {
		case at < 0:
			jobs = append(jobs, job)
			conditions = append(conditions, d.Condition)
		case conditions[at] == protocol.AfterAny:
			conditions[at] = d.Condition
		case d.Condition != protocol.AfterAny && d.Condition != conditions[at]:
			return fmt.Errorf("job %s cannot both succeed and fail; to start in either case, use --after-any", d.Job)
		}
	}
	s.Spec.After = jobs
	if slices.ContainsFunc(conditions, func(c protocol.Condition) bool { return c != protocol.AfterSuccess }) {
		s.Spec.Conditions = conditions // otherwise earlier releases can coordinate the job
	}
	return nil
}

// resolveDependency finds a job. It refuses to wait for a schedule's failure, which would be noticed only
// after its last run.
func resolveDependency(ctx context.Context, c *localapi.Client, d sbatch.Dependency) (protocol.CID, error) {
	flag := "--after"
	if d.Condition != protocol.AfterSuccess {
		flag += "-" + string(d.Condition)
	}
	st, err := findJob(ctx, c, flag, d.Job)
	if err == nil && d.Condition == protocol.AfterFailure && st.Schedule.Cron != "" {
		err = clierr.WithHint(fmt.Errorf("%s: job %s is a schedule, which a failed run does not end", flag, d.Job),
			"let each run report its own failure, as in: "+
				"--cron @daily --file nightly.sh --file notify.sh -- './nightly.sh || { ./notify.sh; exit 1; }'")
	}
	return st.Job, err
}
