package protocol

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"io"
	"time"
)

// MaxKeptRuns limits Schedule.Keep.
const MaxKeptRuns = 1000

// Schedule gives a job's tasks their earliest start times. If it repeats, task i of the first stage is
// its run i, and all runs read the first split. Nodes know only instants, and never a time zone.
type Schedule struct {
	Begin time.Time `cbor:"1,keyasint,omitzero" json:"begin,omitzero"` // of all tasks, or of the first run
	// Cron says how the user wrote the times. No node parses it. It is empty unless the schedule repeats.
	Cron string `cbor:"2,keyasint,omitempty" json:"cron,omitempty"`
	// Gaps holds the seconds from each run to the next, as varints that are compressed with DEFLATE.
	Gaps []byte `cbor:"3,keyasint,omitempty" json:"gaps,omitempty"`
	// Keep is the number of ended runs whose records, logs and files are kept.
	Keep int `cbor:"4,keyasint,omitempty" json:"keep,omitempty"`
}

// NewSchedule returns a repeating schedule. Starts are Unix times in ascending order, at least one.
func NewSchedule(cron string, starts []int64, keep int) Schedule {
	var gaps []byte
	for i, start := range starts[1:] {
		gaps = binary.AppendUvarint(gaps, uint64(start-starts[i]))
	}
	var packed bytes.Buffer
	w, _ := flate.NewWriter(&packed, flate.DefaultCompression) // none of these can fail
	_, _ = w.Write(gaps)
	_ = w.Close()
	return Schedule{Begin: time.Unix(starts[0], 0).UTC(), Cron: cron, Gaps: packed.Bytes(), Keep: keep}
}

// IsZero reports whether the scripts may start at once.
func (s Schedule) IsZero() bool { return s.Begin.IsZero() && !s.Repeats() }

// Repeats reports whether the job's tasks are the runs of one script.
func (s Schedule) Repeats() bool { return s.Cron != "" }

// Starts returns the Unix time of each run, or nil if the schedule does not repeat or is malformed.
func (s Schedule) Starts() []int64 {
	if !s.Repeats() {
		return nil
	}
	gaps, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(s.Gaps)), MaxTasks*binary.MaxVarintLen32))
	starts := []int64{s.Begin.Unix()}
	for err == nil && len(starts) <= MaxTasks {
		if len(gaps) == 0 {
			return starts
		}
		gap, size := binary.Uvarint(gaps)
		if gap == 0 || gap > uint64(MaxLife/time.Second) {
			return nil
		}
		starts, gaps = append(starts, starts[len(starts)-1]+int64(gap)), gaps[size:]
	}
	return nil
}

// StartOf returns the start time of a task of the first stage.
func (s Schedule) StartOf(task int) time.Time {
	if starts := s.Starts(); task < len(starts) {
		return time.Unix(starts[task], 0)
	}
	return s.Begin
}

// SplitOf returns the index of the split that a task of a source stage reads.
func (m *Manifest) SplitOf(k Key) int {
	if m.Schedule.Repeats() {
		return 0
	}
	return k.Index
}

func (m *Manifest) checkSchedule() error {
	switch s, starts := m.Schedule, m.Schedule.Starts(); {
	case s.IsZero():
		return nil
	case m.Policy.Once || len(m.Stages) == 0:
		return errors.New("tasks that start at most once cannot have start times")
	case !m.Policy.Script && (s.Repeats() || m.RunsCommands()):
		return errors.New("only scripts can repeat, and commands that are not scripts cannot have start times")
	case !timeBounded(s.Begin) || !s.Begin.Before(m.RunUntil):
		return errors.New("the job would expire before its start time")
	case !s.Repeats():
		return nil
	case len(starts) == 0 || len(starts) != m.Stages[0].Tasks || starts[len(starts)-1] >= m.RunUntil.Unix():
		return errors.New("a schedule needs a start time for each task, before the job expires")
	case len(s.Cron) > MaxName || !inRange(s.Keep, 1, MaxKeptRuns):
		return errors.New("a schedule must have a short description, and keep 1 to 1000 runs")
	case m.Policy.AtOnce != 1 || m.Service.Max > 0:
		return errors.New("a schedule starts one run at a time, and cannot have replicas")
	}
	return nil
}

// PastRuns sums up the runs of a schedule whose records have been dropped.
type PastRuns struct {
	Before int `cbor:"1,keyasint" json:"before"` // they are those with a lower index
	Ended  int `cbor:"2,keyasint" json:"ended"`  // the others were skipped
	Failed int `cbor:"3,keyasint" json:"failed"` // of the ended ones
}

// Covers reports whether task k is one of the dropped runs.
func (p PastRuns) Covers(k Key) bool { return k.Stage == 0 && k.Index < p.Before }

// Supersedes reports whether a fact concerns only dropped runs.
func (p PastRuns) Supersedes(f *Fact) bool {
	switch {
	case f.Run != nil:
		return p.Covers(f.Run.Task)
	case f.Cut != nil:
		return p.Covers(f.Cut.Task)
	case f.Loss != nil:
		return p.Covers(f.Loss.Task)
	}
	return f.Past != nil && f.Past.Before < p.Before
}

func (p PastRuns) bounded() bool {
	return inRange(p.Before, 0, MaxTasks) && inRange(p.Ended, 0, p.Before) && inRange(p.Failed, 0, p.Ended)
}

// ScheduleState is the progress of a job with start times. Only Next is set unless it repeats.
type ScheduleState struct {
	Cron    string    `cbor:"1,keyasint,omitempty" json:"cron,omitempty"`
	Next    time.Time `cbor:"2,keyasint,omitzero" json:"next,omitzero"` // zero if no start lies ahead
	Due     int       `cbor:"3,keyasint,omitempty" json:"due"`          // the runs whose time has come
	Skipped int       `cbor:"4,keyasint,omitempty" json:"skipped"`      // of those
	Dropped PastRuns  `cbor:"5,keyasint,omitzero" json:"dropped"`
	// Open lists the runs that have started or may still start, and have not ended.
	Open []int `cbor:"7,keyasint,omitempty" json:"open,omitempty"`
	// LatestFailed means that the run that ended last has failed.
	LatestFailed bool `cbor:"6,keyasint,omitempty" json:"latest_failed"`
}

// Repeats is Schedule.Repeats.
func (s ScheduleState) Repeats() bool { return s.Cron != "" }

func (s ScheduleState) bounded() bool {
	counts := inRange(s.Due, 0, MaxTasks) && s.Skipped >= 0 && s.Dropped.bounded()
	sizes := len(s.Cron) <= MaxName && len(s.Open) <= MaxClaims
	return counts && sizes && timeBounded(s.Next)
}
