package workspace

import (
	"maps"
	"os"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// predate makes each returned file older than the sent files that were written after its job was submitted, because
// that job lacked them.
func (s *Source) predate(returned []File, changedAt []time.Time) {
	slices.SortFunc(changedAt, time.Time.Compare)
	byEdit := map[int]map[string]time.Time{} // the times of the files, by the first index in changedAt that they lack
	for _, f := range returned {
		jobs := s.Histories[f.Name].Jobs
		hasTime := f.IsRegular() && f.Attrs != nil
		if !hasTime || len(jobs) == 0 || s.Submitted[jobs[0]].IsZero() {
			continue
		}
		first, _ := slices.BinarySearchFunc(changedAt, s.Submitted[jobs[0]], time.Time.Compare)
		if first == len(changedAt) {
			continue
		}
		if byEdit[first] == nil {
			byEdit[first] = map[string]time.Time{}
		}
		byEdit[first][f.Name] = f.Attrs.ModTime()
	}

	earlier := map[string]time.Time{}
	for first, times := range byEdit {
		maps.Copy(earlier, merge.Predate(times, changedAt[first]))
	}
	for i, f := range returned {
		returned[i].predated = earlier[f.Name]
	}
}

// WithTrueTime returns the description of an entry for a report. An untouched file gets back the time from before
// Source.predate, because the submitter and later jobs recognize its version by that.
func (d *Dir) WithTrueTime(name string, f shellcmd.File) shellcmd.File {
	e := d.entries[name]
	if e == nil || e.predated.IsZero() || !f.IsRegular() {
		return f
	}
	if info, err := os.Lstat(d.local(name)); err == nil && d.Untouched(name, info) {
		f.Attrs = e.Attrs
	}
	return f
}
