package scale

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/stats"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

// document is the output of --json, and the input of --from.
type document struct {
	Results results  `json:"results"`
	Missed  []string `json:"missed"`
}

// row identifies the results that repeat one measurement.
type row struct {
	Case   string `json:"case"`
	System string `json:"system"`
	Nodes  int    `json:"nodes"`
}

func (r row) label() string { return fmt.Sprintf("%s on %d", r.System, r.Nodes) }

// result is a lap with a right answer. The suite's help describes the figures.
type result struct {
	row
	Run        int     `json:"run"`
	Share      float64 `json:"share"`
	Size       int     `json:"size"`
	InputBytes int64   `json:"input_bytes"`

	Seconds   float64   `json:"seconds"`
	CPU       float64   `json:"cpu_seconds"`
	NodeCPU   []float64 `json:"node_cpu_seconds"`
	ClientCPU float64   `json:"client_cpu_seconds"`
	LaterCPU  float64   `json:"later_cpu_seconds"`
	Idle      float64   `json:"idle_cores"`
	Sent      int64     `json:"sent_bytes"`
	Written   int64     `json:"written_bytes"`
}

// addCosts adds what the nodes and the client used between two readings.
func (r *result) addCosts(before, after []cluster.Costs) {
	for i := range after {
		r.Sent += after[i].Sent - before[i].Sent
		r.Written += after[i].Written - before[i].Written
		cpu := (after[i].CPU - before[i].CPU).Seconds()
		if i == r.Nodes {
			r.ClientCPU = cpu
			continue
		}
		r.CPU += cpu
		r.NodeCPU = append(r.NodeCPU, cpu)
	}
}

// results is a list in which all results of a case have the same size and share.
type results []result

// record adds a result to a trial's Detail, and its time to the trial's line of progress.
func record(t *suite.Trial, r result) {
	r.Run = t.Run
	t.Detail = append(resultsOf(suite.Trials{t}), r)
	t.AddOf(r.label(), "Time", "s", r.Seconds)
}

func resultsOf(trials suite.Trials) results {
	all := results{}
	for _, t := range trials {
		own, _ := t.Detail.(results) // a failed trial may have none
		all = append(all, own...)
	}
	return all
}

// rows returns the rows of a case, ordered by nodes, with meshnode before its rival.
func (all results) rows(name string) (rows []row) {
	for _, r := range all {
		if r.Case == name && !slices.Contains(rows, r.row) {
			rows = append(rows, r.row)
		}
	}
	slices.SortFunc(rows, func(a, b row) int {
		return cmp.Or(cmp.Compare(a.Nodes, b.Nodes), cmp.Compare(b.System, a.System)) // rivals' names are capitalized
	})
	return rows
}

// seconds returns the median time of a row, or NaN if it has no results.
func (all results) seconds(of row) float64 {
	var times []float64
	for _, r := range all {
		if r.row == of {
			times = append(times, r.Seconds)
		}
	}
	if len(times) == 0 {
		return math.NaN()
	}
	slices.Sort(times)
	return stats.Median(times)
}

// speedup returns how many times as fast a row is as its system on one node, or NaN if that is unknown.
func (all results) speedup(of row) float64 {
	return all.seconds(row{of.Case, of.System, 1}) / all.seconds(of)
}

// speedupRange returns the bounds of a row's speed-up and of those within single trials.
func (all results) speedupRange(of row) (least, most float64) {
	speedups := []float64{all.speedup(of)}
	for _, r := range all {
		isBase := func(base result) bool { return base.row == row{of.Case, of.System, 1} && base.Run == r.Run }
		if i := slices.IndexFunc(all, isBase); r.row == of && i >= 0 {
			speedups = append(speedups, all[i].Seconds/r.Seconds)
		}
	}
	return slices.Min(speedups), slices.Max(speedups)
}

// tabulate replaces a trial's figures with all columns of the table. Comparisons are between medians, because
// their two sides may come from different runs of the suite. So they are the same in every trial.
func tabulate(t *suite.Trial, all results) {
	t.Figures = nil
	own := resultsOf(suite.Trials{t})
	for _, of := range all.rows(t.Case) {
		hasTargets := of.Nodes == aimNodes && all.first(t.Case).Share > 0
		t.AddOf(of.label(), "Time", "s", own.seconds(of))
		if speedup := all.speedup(of); !math.IsNaN(speedup) {
			f := t.AddOf(of.label(), "Speed-up", "", speedup)
			if hasTargets && of.System == meshName {
				f.Least = workloads[workloadIndex(t.Case)].aim
			}
		}
		if i := slices.IndexFunc(own, func(r result) bool { return r.row == of }); i >= 0 {
			own[i].tabulateCosts(t)
		}
		if of.System != meshName {
			f := t.AddOf(of.label(), "Ratio", "", all.seconds(row{of.Case, meshName, of.Nodes})/all.seconds(of))
			if hasTargets {
				f.AtMost(1)
			}
		}
	}
}

func (r result) tabulateCosts(t *suite.Trial) {
	add := func(name, unit string, value float64) { t.AddOf(r.label(), name, unit, value) }
	add("CPU", "s", r.CPU)
	add("Busiest", "%", 100*slices.Max(r.NodeCPU)/r.CPU)
	add("Client", "s", r.ClientCPU)
	add("Sent", "MB", float64(r.Sent)/1e6)
	add("Written", "MB", float64(r.Written)/1e6)
	if r.InputBytes > 0 {
		add("Sent per byte", "", float64(r.Sent)/float64(r.InputBytes))
		add("Written per byte", "", float64(r.Written)/float64(r.InputBytes))
	}
	add("Later", "s", r.LaterCPU)
	add("Idle", "%", 100*r.Idle)
}

// first returns the first result of a case, which must have one.
func (all results) first(name string) result {
	return all[slices.IndexFunc(all, func(r result) bool { return r.Case == name })]
}

func workloadIndex(name string) int {
	return slices.IndexFunc(workloads, func(w workload) bool { return w.name == name })
}

// load reads the files of --from. It numbers the results of each row from 1, and plans a trial for each number.
func (o *options) load(common *suite.Options) error {
	common.Warmup, common.Repeats = 0, 0
	runs := map[row]int{}
	for path := range strings.SplitSeq(o.from, ",") {
		saved, err := readResults(path)
		if err != nil {
			return fmt.Errorf("reading the results in %s: %w", path, err)
		}
		for _, r := range saved {
			runs[r.row]++
			r.Run = runs[r.row]
			common.Repeats = max(common.Repeats, r.Run)
			o.saved = append(o.saved, r)
			if first := o.saved.first(r.Case); first.Size != r.Size || first.Share != r.Share {
				return fmt.Errorf("%s has the case %s with another --scale or --share than the files before it", path, r.Case)
			}
		}
	}
	return nil
}

func readResults(path string) (results, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var d document
	if err := json.Unmarshal(text, &d); err != nil {
		return nil, err
	}
	for i, r := range d.Results {
		hasNodes := r.Nodes > 0 && len(r.NodeCPU) == r.Nodes
		if workloadIndex(r.Case) < 0 || !hasNodes || r.Seconds <= 0 {
			return nil, fmt.Errorf("result %d is not one of this suite", i+1)
		}
	}
	return d.Results, nil
}

// replay runs a trial of --from.
func (o *options) replay(t *suite.Trial) {
	for _, r := range o.saved {
		if r.Case == t.Case && r.Run == t.Run {
			record(t, r)
		}
	}
}
