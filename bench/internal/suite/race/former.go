package race

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/internal/base/quantity"
)

// former is a released command that is now a selection of races. It keeps its names of cases, its
// flags and its JSON.
type former struct {
	warmup, repeats int
	races           [][]string // a former case, followed by its races
	sizes           []sizeFlag
	document        func(suite.Trials) any
}

// sizeFlag sets the size of some races, and of their stored variants.
type sizeFlag struct {
	name  string
	least int
	races []string
}

var formers = map[string]former{
	"calls": {
		0, 3, [][]string{{"apply", "go-apply"}, {"async", "go-async"}, {"map", "go-map"}},
		[]sizeFlag{{"calls", 1, []string{"go-async"}}, {"items", 1, []string{"go-map"}}}, callsDocument,
	},
	"durable": {0, 3, [][]string{{"durable", "durable"}}, []sizeFlag{{"items", 1, []string{"durable"}}}, durableDocument},
	"flow": {
		1, 5, [][]string{
			{"source", "flow-source-stored", "flow-source"}, {"zipf", "flow-zipf-stored", "flow-zipf"},
			{"sort", "flow-sort-stored", "flow-sort"}, {"skew", "flow-skew-stored", "flow-skew"},
		},
		[]sizeFlag{{"words", 1, []string{"flow-zipf"}}, {"records", 1, []string{"flow-sort", "flow-skew"}}}, flowDocument,
	},
	"iterate": {
		1, 5, [][]string{{"pagerank", "loop-pagerank"}, {"kmeans", "loop-kmeans"}},
		[]sizeFlag{{"pages", 10, []string{"loop-pagerank"}}, {"points", clusters, []string{"loop-kmeans"}}},
		iterateDocument,
	},
	"move": {
		1, 5, [][]string{{"one", "move-one"}, {"many", "move-many"}, {"files", "move-small", "move-medium", "move-large"}},
		nil, moveDocument,
	},
	"sandbox": {
		0, 5, [][]string{{"command", "sandbox-command"}, {"call", "sandbox-call"}},
		[]sizeFlag{{"commands", 1, []string{"sandbox-command"}}, {"calls", 1, []string{"sandbox-call"}}}, sandboxDocument,
	},
}

// Former returns the main function of a former suite, or nil if there is none of that name.
func Former(name string) func(args []string) {
	if _, ok := formers[name]; !ok {
		return nil
	}
	return func(args []string) {
		program().Serve()
		formerSuite(name).Main(args)
	}
}

func formerSuite(name string) *suite.Suite {
	f := formers[name]
	usage := fmt.Sprintf("Run some cases of \"go run ./bench race\", whose help explains the columns.\n\n"+
		"Usage:\n  go run ./bench %s [flags]\n\nValues of --cases, and the cases that they select:\n", name)
	var names, all []string
	for _, c := range f.races {
		names, all = append(names, c[0]), append(all, c[1:]...)
		usage += fmt.Sprintf("  %-17s %s\n", c[0], strings.Join(c[1:], ", "))
	}
	s, o := newSuite(name, usage, f.warmup, f.repeats)
	// The JSON of a former suite has no place for a second mode.
	o.modes = modeList{allowExec}
	s.Lookup("modes").DefValue = o.modes.String()
	s.Document = func(trials suite.Trials, _ []string) any { return f.document(trials) }
	s.Cases = func() []suite.Case {
		return slices.DeleteFunc(o.cases(&s.Options), func(c suite.Case) bool { return !slices.Contains(all, c.Name) })
	}
	for _, flag := range f.sizes {
		size := new(int)
		for _, r := range allRaces() {
			if slices.Contains(flag.races, strings.TrimSuffix(r.name, storedSuffix)) {
				o.sizes[r.name], *size = size, r.size
			}
		}
		s.Count(size, flag.name, *size, flag.least, suite.Unlimited, "size of "+strings.Join(flag.races, " and "))
	}
	storedOnly := false
	switch name {
	case "calls", "iterate":
		s.Count(&o.nodes, "processes", 0, 1, cluster.MaxProcesses, "the same as --nodes")
	case "flow":
		s.BoolVar(&storedOnly, "held", false, "measure only stored inputs")
	case "move":
		s.Func("size", "`bytes` of move-one and move-many (default 1GiB)", o.setTransferSize)
	case "sandbox":
		o.source, s.Lookup("source").DefValue = "", ""
	}
	s.Validate = func() error {
		var selected []string
		for _, want := range suite.Names(cmp.Or(s.Selection, strings.Join(names, ","))) {
			i := slices.Index(names, want)
			if i < 0 {
				return fmt.Errorf("unknown case %q", want)
			}
			selected = append(selected, f.races[i][1])
			if !storedOnly {
				selected = append(selected, f.races[i][2:]...)
			}
		}
		s.Selection = strings.Join(selected, ",")
		return o.validate()
	}
	return s
}

func (o *options) setTransferSize(text string) error {
	n, err := quantity.Bytes(text)
	if err == nil && (n < 1 || n > min(16<<30, math.MaxInt)) {
		err = errors.New("it must be 1 byte to 16 GiB")
	}
	size := int(n)
	o.sizes["move-one"], o.sizes["move-many"] = &size, &size
	return err
}

// object is a JSON object.
type object = map[string]any

// find returns one of meshnode's figures in a trial.
func find(t *suite.Trial, name string) *suite.Figure {
	return t.Figures[slices.IndexFunc(t.Figures, func(f *suite.Figure) bool { return f.Of == meshName && f.Name == name })]
}

func callsDocument(trials suite.Trials) any {
	var results []object
	slices.SortStableFunc(trials, func(a, b *suite.Trial) int { return a.Run - b.Run })
	for _, t := range trials {
		add := func(name, figure, unit string, aim float64) {
			f := find(t, figure)
			results = append(results, object{"case": name, "value": f.Value, "unit": unit,
				"aim": aim, "met": f.Meets(f.Value)})
		}
		switch t.Case {
		case "go-apply":
			add("apply, p50", "p50", "ms", *find(t, "p50").Most)
			add("apply, p99", "p99", "ms", 0)
		case "go-async":
			add("async", rate, "calls/s", find(t, rate).Least)
		case "go-map":
			add(fmt.Sprintf("map of %d", heatOf(t).size), "Map", "s", goMapSeconds)
		}
	}
	return results
}

func durableDocument(trials suite.Trials) any {
	var results []object
	for _, t := range trials {
		results = append(results, object{
			"items": heatOf(t).size, "seconds": t.Value(meshName, elapsed),
			"cpu_seconds": suite.Trials{t}.Median(meshName, cpu), "items_per_second": t.Value(meshName, rate),
		})
	}
	return results
}

func sandboxDocument(trials suite.Trials) any {
	var results []object
	aims := map[string]float64{"sandbox-command": 1000 * sandboxCommandCost, "sandbox-call": 1000 * sandboxCallCost}
	for _, name := range trials.Cases() {
		results = append(results, object{
			"case": strings.TrimPrefix(name, "sandbox-"), "aim_ms": aims[name],
			"allow_exec_ms": 1000 * trials.Of(name).Median(allowExec.flag(), elapsed),
			"sandbox_ms":    1000 * trials.Of(name).Median(meshName, elapsed),
		})
	}
	return results
}

func flowDocument(trials suite.Trials) any {
	var results []object
	for _, name := range trials.Cases() {
		name, ok := strings.CutSuffix(name, storedSuffix)
		if !ok {
			continue
		}
		whole, stored := trials.Of(name), trials.Of(name+storedSuffix)
		both := slices.Concat(whole, stored)
		r := object{
			"case": strings.TrimPrefix(name, "flow-"), "bytes": inBytes(stored, input),
			"peak_resident": inBytes(both, peak),
			"whole":         whole.Values(meshName, elapsed), "ratio": whole.Values(shellName, ratio),
			"stored": stored.Values(meshName, elapsed), "stored_ratio": stored.Values(shellName, ratio),
			"held": stored.Values(meshName, held), "held_ratio": stored.Values(shellName, heldRatio),
			"processor": stored.Values(meshName, heldCPU), "processor_by_hand": stored.Values(shellName, cpu),
			"by_hand": both.Values(shellName, elapsed),
		}
		addRivals := func(key string, trials suite.Trials, figure string) {
			byRival := object{}
			for _, rival := range flowRivals {
				if values := trials.Values(rival, figure); values != nil {
					byRival[rival], r[key] = values, byRival
				}
			}
		}
		addRivals("rivals", stored, elapsed)
		addRivals("rival_ratios", whole, ratio)
		addRivals("rival_stored_ratios", stored, ratio)
		addRivals("rival_held_ratios", stored, heldRatio)
		results = append(results, r)
	}
	return results
}

func iterateDocument(all suite.Trials) any {
	var results []object
	for _, name := range all.Cases() {
		trials := all.Of(name)
		total := func(figure string) (sum float64) {
			for _, v := range trials.Values(meshName, figure) {
				sum += v
			}
			return sum
		}
		results = append(results, object{
			"case": strings.TrimPrefix(name, "loop-"), "bytes": inBytes(trials, input),
			"mesh": trials.Values(meshName, elapsed), "sequential": trials.Values(sequentialName, elapsed),
			"ratio": trials.Values(sequentialName, ratio), "off": trials.Largest(meshName, deviation),
			"killed": total(killed), "runs": total(runs), "tasks": trials.Largest(meshName, tasks),
		})
	}
	return results
}

func moveDocument(trials suite.Trials) any {
	type figure struct {
		Name    string  `json:"name"`
		Unit    string  `json:"unit,omitempty"`
		Value   float64 `json:"value"`
		AtLeast float64 `json:"at_least,omitempty"`
		AtMost  float64 `json:"at_most,omitempty"`
	}
	type result struct {
		Case    string   `json:"case"`
		Trial   int      `json:"trial"`
		Figures []figure `json:"figures"`
		Absent  []string `json:"absent,omitempty"`
	}
	var results []*result
	add := func(t *suite.Trial, name string, f figure) {
		i := slices.IndexFunc(results, func(r *result) bool { return r.Case == name && r.Trial == t.Run-1 })
		if i < 0 {
			i, results = len(results), append(results, &result{Case: name, Trial: t.Run - 1, Absent: heatOf(t).absent})
		}
		if !math.IsNaN(f.Value) {
			results[i].Figures = append(results[i].Figures, f)
		}
	}
	for _, t := range trials.Of("move-one") {
		add(t, "one", figure{Name: meshName, Unit: "MB/s", Value: t.Value(meshName, rate)})
		names := []string{"times as fast as bitswap", "part of the bare stream's rate",
			"part of the rate of a stream to a file"}
		for i, e := range exchangeRivals {
			add(t, "one", figure{Name: e.name, Unit: "MB/s", Value: t.Value(e.name, rate)})
			add(t, "one", figure{Name: names[i], Value: 1 / t.Value(e.name, ratio), AtLeast: 1 / e.target})
		}
	}
	for _, t := range trials.Of("move-many") {
		to := fmt.Sprintf("to %d", heatOf(t).nodes)
		add(t, "many", figure{Name: "to one", Unit: "s", Value: t.Value(oneReceiverName, elapsed)})
		add(t, "many", figure{Name: to, Unit: "s", Value: t.Value(meshName, elapsed)})
		add(t, "many", figure{Name: "the time " + to + " in times to one",
			Value: t.Value(oneReceiverName, ratio), AtMost: fanOutTarget})
		add(t, "many", figure{Name: "what the first sent, in files", Value: t.Value(meshName, sent)})
	}
	for _, size := range fileSizes {
		for _, t := range trials.Of(size.race) {
			for _, f := range [][3]string{
				{"put %s, two copies", meshName, "Put"}, {"get %s", meshName, "Get"}, {"rsync: put %s", "rsync", elapsed},
				{"Kubo: put %s", "Kubo", "Put"}, {"Kubo: get %s", "Kubo", "Get"},
			} {
				add(t, "files", figure{Name: fmt.Sprintf(f[0], size.name), Unit: "s", Value: t.Value(f[1], f[2])})
			}
		}
	}
	return results
}

func heatOf(t *suite.Trial) *heat { return t.Detail.(*heat) }
