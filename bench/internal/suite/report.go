package suite

import (
	"errors"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/bench/internal/runner"
	"github.com/meshnode/meshnode/bench/internal/stats"
)

// report prints the trials. It fails if one has a problem or, with --check, a target was missed.
func (s *Suite) report(w io.Writer, _ Options, trials []*Trial) (err error) {
	if s.Finish != nil {
		s.Finish(trials)
	}
	missed := Missed(trials)
	for _, c := range s.cases {
		if len(Trials(trials).Of(c.Name)) == 0 {
			missed = append(missed, c.Name+": not measured")
		}
	}
	if s.json {
		err = runner.PrintJSON(w, s.Document(trials, missed))
	} else {
		verdict := "No target was missed."
		if len(missed) > 0 {
			verdict = "Targets missed:\n- " + strings.Join(missed, "\n- ")
		}
		_, err = fmt.Fprintf(w, "%d cores; median (range) of the trials\n%s\n%s\n",
			runtime.NumCPU(), s.table(trials), verdict)
	}
	for _, t := range trials {
		if t.Problem != "" {
			err = errors.Join(err, errors.New(t.failure()))
		}
	}
	return errors.Join(err, runner.Missed(s.check, len(missed)))
}

// Missed describes each target that the trials miss, and each of their problems.
func Missed(all Trials) (missed []string) {
	for _, name := range all.Cases() {
		trials := all.Of(name)
		for _, f := range trials.figures() {
			values, what := trials.Values(f.Of, f.Name), join(": ", name, f.Of, f.label())
			judged := []float64{stats.Median(values)}
			if f.Always {
				judged = values
			}
			if unknown := len(trials) - len(values); unknown > 0 && f.target() != "" {
				missed = append(missed, fmt.Sprintf("%s: unknown in %d of %d trials", what, unknown, len(trials)))
			} else if i := slices.IndexFunc(judged, func(v float64) bool { return !f.Meets(v) }); i >= 0 {
				missed = append(missed, fmt.Sprintf("%s: %s, %s", what, spread(judged[i]), f.target()))
			}
		}
	}
	for _, t := range all {
		if t.Problem != "" {
			missed = append(missed, t.failure())
		}
	}
	return missed
}

// table formats the figures in Markdown. A case starts a new table if it has other columns than the
// one before.
func (s *Suite) table(all Trials) string {
	var b strings.Builder
	var header []string
	row := func(columns, cells []string) {
		if !slices.Equal(header, columns) {
			header = columns
			fmt.Fprintf(&b, "\n| %s |\n|%s\n", strings.Join(header, " | "), strings.Repeat("---|", len(header)))
		}
		fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | "))
	}
	for _, name := range all.Cases() {
		trials := all.Of(name)
		figures, notes := trials.figures(), join("; ", distinct(trials, func(t *Trial) string { return t.Note })...)
		cell := func(f *Figure) string { return join("; ", spread(trials.Values(f.Of, f.Name)...), f.target()) }
		if s.Tall {
			for _, f := range figures {
				row([]string{"Case", "Figure", "Measured"}, []string{join(", ", join(": ", name, f.Of), notes), f.label(), cell(f)})
			}
			continue
		}
		columns := slices.Concat([]string{"Case"}, distinct(figures, (*Figure).label), []string{"Notes"})
		for _, of := range distinct(figures, func(f *Figure) string { return f.Of }) {
			cells := make([]string, len(columns))
			cells[0], cells[len(cells)-1], notes = join(": ", name, of), notes, ""
			for _, f := range figures {
				if f.Of == of {
					cells[slices.Index(columns, f.label())] = cell(f)
				}
			}
			row(columns, cells)
		}
	}
	return b.String()
}

// progress returns the line that is printed after a trial. It has the first figure of each part of the
// case, and the figures that have targets.
func (t *Trial) progress() string {
	parts := []string{fmt.Sprintf("%s, run %d", t.Case, t.Run)}
	if t.Run < 1 {
		parts[0] = t.Case + ", warm-up"
	}
	for _, f := range t.Figures {
		if (f.Name == t.Figures[0].Name || f.target() != "") && !math.IsNaN(f.Value) {
			parts = append(parts, join(" ", f.Of, f.Name, spread(f.Value), f.Unit))
		}
	}
	return join("; ", append(parts, t.Note, t.Problem)...)
}

func (t *Trial) failure() string { return fmt.Sprintf("%s, run %d: %s", t.Case, t.Run, t.Problem) }

// spread formats the median and range of sorted values with three or four significant digits.
func spread(values ...float64) string {
	switch size := math.Abs(stats.Median(values)); {
	case size >= 100:
		return stats.Spread(values, "%.0f")
	case size >= 1:
		return stats.Spread(values, "%.4g")
	}
	return stats.Spread(values, "%.3g")
}

// join joins the parts that are not empty.
func join(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}
