package race

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/bench/internal/runner"
	"github.com/meshnode/meshnode/bench/internal/stats"
)

// columns returns the figures of an entrant's row.
func columns(entrant string) stats.Table[trial] {
	// ours shows a figure only in the mesh's row, and theirs only in a rival's.
	ours, theirs := 1.0, math.NaN()
	if entrant != meshName {
		ours, theirs = theirs, ours
	}
	perByte := func(t trial, bytes map[string]float64) float64 {
		if t.InputBytes == 0 {
			return math.NaN()
		}
		return figure(bytes, entrant) / float64(t.InputBytes)
	}
	return stats.Table[trial]{
		{Name: "Time", Format: "%.3g", Get: func(t trial) float64 { return t.Seconds[entrant] }},
		{Name: "Ratio", Format: "%.2f", Get: func(t trial) float64 { return theirs * t.ratio(entrant) }},
		{Name: "Difference", Format: "%+.2f", Get: func(t trial) float64 { return theirs * t.difference(entrant) }},
		{Name: "Final", Format: "%.3g", Get: func(t trial) float64 { return figure(t.Final, entrant) }},
		{Name: "Sent", Format: "%.2f", Get: func(t trial) float64 { return perByte(t, t.Sent) }},
		{Name: "Written", Format: "%.2f", Get: func(t trial) float64 { return perByte(t, t.Written) }},
		{Name: "Node's peak MiB", Format: "%.0f", Get: func(t trial) float64 { return ours * float64(t.PeakRSS>>20) }},
	}
}

// figure returns an entrant's figure, or NaN if it has none.
func figure(figures map[string]float64, entrant string) float64 {
	if v, ok := figures[entrant]; ok {
		return v
	}
	return math.NaN()
}

func (t trial) ratio(rival string) float64      { return t.Seconds[meshName] / t.Seconds[rival] }
func (t trial) difference(rival string) float64 { return t.Seconds[meshName] - t.Seconds[rival] }

// judge describes the target that a rival sets, and reports whether the trials' median meets it.
func judge(rival entrant, trials []trial) (target string, met bool) {
	if rival.target == 0 {
		return "", true
	}
	median := func(of func(trial, string) float64) float64 {
		return stats.Median(stats.Values(trials, func(t trial) float64 { return of(t, rival.name) }))
	}
	target, met = fmt.Sprintf("%.3g", rival.target), median(trial.ratio) <= rival.target
	if rival.slack > 0 {
		target, met = fmt.Sprintf("%s or %+g s", target, rival.slack), met || median(trial.difference) <= rival.slack
	}
	return target, met
}

// report prints one row for each case and entrant.
func report(w io.Writer, o options, all []trial) error {
	var missed []string
	table := []string{stats.Header(slices.Concat([]string{"Case", "Entrant"}, columns("").Names(), []string{"Target"}))}
	for _, r := range o.races {
		trials := slices.DeleteFunc(slices.Clone(all), func(t trial) bool { return t.Case != r.name })
		if len(trials) == 0 {
			missed = append(missed, r.name+": not measured")
			continue
		}
		for _, e := range o.entrants(r) {
			target, met := judge(e, trials)
			if !met {
				missed = append(missed, fmt.Sprintf("%s: the ratio to %s is above %s", r.name, e.name, target))
			}
			table = append(table, stats.Row(slices.Concat([]string{r.name, e.name}, columns(e.name).Cells(trials), []string{target})))
		}
	}
	if o.json {
		return errors.Join(runner.PrintJSON(w, all), runner.Missed(o.check, len(missed)))
	}
	_, err := fmt.Fprintln(w, strings.Join(table, "\n"))
	return errors.Join(err, runner.PrintMissed(w, missed), runner.Missed(o.check, len(missed)))
}
