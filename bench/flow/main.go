// Command flow measures what jobs that move data cost: counting words and
// sorting records on a mesh of real meshnode processes, beside the same work
// done by hand with pipes and GNU sort on the same cores, in turns.
//
// Enter it with: go run ./bench/flow --help
//
// One mesh runs for all trials of a case. A trial is owned by one goroutine.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/bench/harness"
)

// options are what the flags say.
type options struct {
	combine bool
	cases   string
	nodes   int
	slots   int
	warmup  int
	repeats int
	records int
	words   int64
	memory  string
	kill    bool
	rivals  string
	python  string
	against []string // the rivals
	copies  int
	held    bool
	bin     string
	dir     string
	level   string
	keep    bool
	json    bool
	list    []*workload
}

const usage = `flow runs jobs that move much data on a mesh of real meshnode processes on this
machine, and beside them the same work by hand, in turns, and shows the ratio.
Every result is compared with that of the other side, byte for byte.

Usage:
  go run ./bench/flow [flags]

Examples:
  go run ./bench/flow
  go run ./bench/flow --cases sort --records 10000000 --warmup 1 --repeats 5
  go run ./bench/flow --cases sort,skew --copies 1 --held
  go run ./bench/flow --cases source,sort,skew --nodes 8 --kill --repeats 1
  go run ./bench/flow --cases zipf,sort --rivals dask,spark

Cases:
  source  counts the words of all files under $(go env GOROOT)/src that hold no
          NUL, with a mapper, a combiner and a reducer that are native programs.
          By hand: the same programs over two halves of the files at once, each
          cat | mapper | sort by key | reducer, and sort -m | reducer over both
  zipf    the same over --words bytes of seeded words, Zipf(1.1), 100,000 distinct
  sort    sorts --records records of 100 bytes by their first 10, seeded.
          By hand: LC_ALL=C sort -s -k1.1,1.10 with both cores, and --memory
  skew    the same where 40 % of all records have one of two keys

Columns:
  whole   from the submission, with an input in files that the mesh has not seen
          before, until the result is in a file: it copies the input to three nodes
  stored  the same with an input that is in the mesh already
  held    of that, from the commit of the job until its result is known
          (provisional): the work alone, best with --copies 1
  by hand what stands under the case
  ratio   of whole to the mean of the two trials by hand around it; stored and
          held: the same of these
  processor  seconds of it that the nodes used during held, and the work by hand:
          on a busy machine these say more than the time

With --rivals the same is done by clusters of Dask and of Spark (standalone) with as
many processes of one core as the mesh has slots, from files to a file, in turns
too, on the input of whole; they stay between trials. GNU parallel counts zipf with the
mesh's two programs. Their ratios are those of whole, stored and held to their time. Spark
leaves source out, since it knows text in UTF-8 only, and all leave skew out, since
they promise no order among equal keys.

With --kill one process, not the one that was asked, is killed when 40 % of the
tasks are done, in every trial of the mesh, and started again before the next.

The exit status is 1 if any result was wrong.

Flags:
`

func main() {
	harness.Main(program.Run)
}

var program = harness.Program[*options, *result]{Name: "flow", Parse: parse, Measure: measure, Report: show}

func parse(args []string, stderr io.Writer) (*options, error) {
	o := &options{}
	f := flag.NewFlagSet("flow", flag.ContinueOnError)
	f.StringVar(&o.cases, "cases", "source,zipf,sort,skew", "what to run, with commas")
	f.IntVar(&o.nodes, "nodes", 4, "meshnode processes")
	f.IntVar(&o.slots, "slots", 1, "tasks that each runs at once")
	f.IntVar(&o.warmup, "warmup", 1, "trials that do not count")
	f.IntVar(&o.repeats, "repeats", 5, "trials that do")
	f.IntVar(&o.records, "records", 1_000_000, "records to sort")
	f.Int64Var(&o.words, "words", 256<<20, "bytes of words to count")
	f.StringVar(&o.memory, "memory", "512M", "what GNU sort may hold (-S)")
	f.BoolVar(&o.kill, "kill", false, "kill a process in every trial")
	f.StringVar(&o.rivals, "rivals", "", "what else to compare with: dask, spark, parallel")
	f.StringVar(&o.python, "python", "python3", "interpreter that has bench/flow/rivals/requirements.txt installed")
	f.IntVar(&o.copies, "copies", 0, "copies of inputs and results, 0 for the default of 3")
	f.BoolVar(&o.held, "held", false, "measure on inputs that the mesh holds only: leave out whole")
	f.BoolVar(&o.combine, "combine", true, "have each task of a word count add up with the reducer; GNU parallel does without")
	f.StringVar(&o.bin, "bin", "", "meshnode program; built from this tree")
	f.StringVar(&o.dir, "dir", "", "for inputs and nodes; a temporary folder")
	f.StringVar(&o.level, "log-level", "warn", "of the nodes' logs")
	f.BoolVar(&o.keep, "keep", false, "keep the folder")
	f.BoolVar(&o.json, "json", false, "print JSON")
	if err := harness.Parse(f, usage, args, stderr); err != nil {
		return nil, err
	}
	if o.nodes < 1 || o.repeats < 1 || o.records < 1 || o.words < 1 || o.kill && o.nodes < 3 {
		return nil, errors.New("--nodes, --repeats, --records and --words are at least 1, and --nodes 3 with --kill")
	}
	if o.rivals != "" {
		o.against = strings.Split(o.rivals, ",")
	}
	for _, name := range o.against {
		if !slices.Contains(rivalNames, name) {
			return nil, fmt.Errorf("there is no rival %q; there are %s", name, strings.Join(rivalNames, ", "))
		}
	}
	for _, name := range strings.Split(o.cases, ",") {
		i := slices.IndexFunc(workloads, func(w workload) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no case %q; the cases are source, zipf, sort and skew", name)
		}
		o.list = append(o.list, &workloads[i])
	}
	return o, nil
}
