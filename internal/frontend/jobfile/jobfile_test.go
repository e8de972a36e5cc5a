package jobfile_test

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/jobfile"
	"github.com/meshnode/meshnode/protocol"
)

// files is a Disk with these paths.
type files []string

func (f files) Glob(pattern string) (out []string, err error) {
	for _, path := range f {
		ok, err := filepath.Match(pattern, path)
		if err != nil {
			return nil, err
		}
		if ok {
			out = append(out, path)
		}
	}
	return out, nil
}

func (f files) Size(path string) (int64, error) {
	if slices.Contains(f, path) {
		return 100, nil
	}
	return 0, fs.ErrNotExist
}

var disk = files{"dir/a.txt", "dir/b.txt", "dir/u.csv", "dir/m.go", "dir/r.wasm", "dir/sub/a.txt"}

const cid = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"

func parse(text string) (api.JobSpec, error) { return parseOn(text, disk) }

func parseOn(text string, disk files) (api.JobSpec, error) {
	return jobfile.Parse("dir/job.yaml", []byte(text), jobfile.Options{Disk: disk, Lookup: func(name string) (string, bool) {
		return "here", name == "HERE"
	}})
}

// must parses a valid job file.
func must(t *testing.T, text string) api.JobSpec {
	t.Helper()
	spec, err := parse(text)
	if err != nil {
		t.Fatalf("%s\nis refused:\n%v", text, err)
	}
	return spec
}

func TestJobLevel(t *testing.T) {
	spec := must(t, `
name: words
in: a.txt
files: ["*.csv", sub/a.txt]
env: {A: b=c, HERE: , N: 1}
split: 64MiB
timeout: 5m
memory: 2G
log_limit: 1K
output_limit: 1MB
copies: 2
mode: provenance
expire: 1d
keep: 2w
policy: {strategy: locality, priority: -3, retries: 7}
require: {cpu: 2, memory: 8GiB, labels: [gpu, zone=attic]}
x-note: for people
stages:
  - name: all
    map: m.go
`)
	want := api.JobSpec{
		Name: "words", Files: []string{"dir/u.csv", "dir/sub/a.txt"}, Env: []string{"A=b=c", "HERE=here", "N=1"},
		Split: 64 << 20, Timeout: 5 * time.Minute, Memory: 2 << 30, LogLimit: 1 << 10, Output: 1_000_000, Copies: 2,
		Mode: protocol.Provenance, Expire: 24 * time.Hour, Keep: 14 * 24 * time.Hour,
		Policy:  protocol.Policy{Strategy: protocol.ByLocality, Queue: protocol.ByPriority, Priority: -3, Retries: 7},
		Require: protocol.Require{Cores: 2, Memory: 8 << 30, Labels: []string{"gpu", "zone=attic"}},
		Stages: []api.StageSpec{{Name: "all", Inputs: []string{"dir/a.txt"}, Text: true,
			Steps: []api.ProgramSpec{{Kind: protocol.Wasm, Path: "dir/m.go"}}}},
	}
	if got, want := fmt.Sprintf("%+v", spec), fmt.Sprintf("%+v", want); got != want {
		t.Errorf("got\n%s, want\n%s", got, want)
	}
	if spec := must(t, "stages: [{name: s, in: a.txt, count: }]"); spec.Name != "job" {
		t.Errorf("a job without a name is called %q", spec.Name)
	}
}

// outline summarizes the stages as NAME<FROM+BESIDE:STEPS>PARTITIONS.
func outline(spec api.JobSpec) string {
	var out []string
	for _, s := range spec.Stages {
		text := s.Name
		if reads := slices.Concat(s.From, s.Inputs); len(reads) > 0 {
			text += "<" + strings.Join(reads, ",")
		}
		for _, b := range s.Beside {
			text += "+" + b
		}
		for _, p := range s.Steps {
			text += ":" + strings.TrimPrefix(p.Func+p.Command+p.Path, "dir/")
		}
		if s.Partitions > 0 {
			text += fmt.Sprintf(">%d", s.Partitions)
			if s.Combine != nil {
				text += "^" + s.Combine.Func + s.Combine.Command
			}
		}
		if s.Width != 0 {
			text += fmt.Sprintf("/%d", s.Width)
		}
		out = append(out, strings.ReplaceAll(text, "dir/", ""))
	}
	return strings.Join(out, " ")
}

// TestLayout checks that a file compiles to as few stages as possible, with names that show their
// origin.
func TestLayout(t *testing.T) {
	for _, test := range []struct{ stages, want string }{
		{`[{name: s, in: a.txt}]`, `s<a.txt`},
		{`[{name: s, in: [a.txt, ` + cid + `], map: "exec:x"}]`, `s<a.txt,` + cid + `:x`},
		{`[{name: s, in: "*.txt", filter: r.wasm}]`, `s<a.txt,b.txt:r.wasm`},
		// A stage with only one reader writes that reader's shuffle.
		{`[{name: m, in: a.txt, map: m.go}, {name: r, from: m, reduce: {program: "exec:r", combine: "exec:c", partitions: 3}}]`,
			`m<a.txt:m.go>3^c r<m:r`},
		{`[{name: m, in: a.txt, map: m.go}, {name: r, from: m, reduce: "exec:r"}, {name: s, from: [m, r], union: }]`,
			`m<a.txt:m.go r-split<m>1 r<r-split:r s<m,r`},
		{`[{name: m, in: a.txt, map: m.go}, {name: r, from: m, beside: m, reduce: "exec:r"}]`,
			`m<a.txt:m.go r-split<m>1 r<r-split+m:r`},
		{`[{name: s, in: a.txt, steps: [{map: m.go}, {aggregate: "exec:max"}]}]`, `s-map<a.txt:m.go>1^max s<s-map:max`},
		{`[{name: r, in: a.txt, reduce: {program: "exec:r", key: "-k1,1 -k2,2", order: "-k3,3n"}}]`, `r-split<a.txt:keys>1 r<r-split:values:r`},
		{`[{name: g, in: a.txt, group: ","}]`, `g-split<a.txt>1 g<g-split:group`},
		{`[{name: g, in: a.txt, group: {order: "-k2,2n"}}]`, `g-split<a.txt:keys>1 g<g-split:values:group`},
		{`[{name: x, in: a.txt}, {name: y, in: b.txt}, {name: j, from: [x, y], join: outer}]`, `x<a.txt>1 y<b.txt>1 j<x,y:join`},
		{`[{name: x, in: a.txt}, {name: j, from: [x, x], join: }]`, `x<a.txt j-side1<x>1 j-side2<x>1 j<j-side1,j-side2:join`},
		{`[{name: x, in: a.txt}, {name: y, in: b.txt}, {name: j, from: [x, y], steps: [{join: {how: left, broadcast: true}}, {map: m.go}]}]`,
			`x<a.txt y<b.txt j<x+y:lookup:m.go`},
		{`[{name: d, in: a.txt, distinct: }]`, `d-split<a.txt:keys>1^distinct d<d-split:distinct:values`},
		{`[{name: d, in: a.txt, steps: [distinct, {map: m.go}, distinct]}]`,
			`d-distinct-split<a.txt:keys>1^distinct d-distinct<d-distinct-split:distinct:values:m.go:keys>1^distinct d<d-distinct:distinct:values`},
		{`[{name: t, in: a.txt, top: {n: 3, by: -n}}]`, `t-split<a.txt:keys>1^head t<t-split:head:values`},
		{`[{name: c, in: a.txt, steps: [{map: m.go}, count]}]`, `c-map<a.txt:m.go:count:total>1^total c<c-map:total`},
		{`[{name: c, in: a.txt, sum: {partitions: 2}}]`, `c-split<a.txt>2^sum c<c-split:sum`},
		{`[{name: i, in: a.txt, index: 1}]`, `i-counts<a.txt:count i<a.txt+i-counts:number`},
		{`[{name: i, in: a.txt, steps: [{map: m.go}, index]}]`, `i-map<a.txt:m.go i-counts<i-map:count i<i-map+i-counts:number`},
		{`[{name: r, in: a.txt, repartition: 4}]`, `r-split<a.txt>4 r<r-split`},
		{`[{name: m, in: a.txt, map: m.go}, {name: c, from: m, coalesce: 2}]`, `m<a.txt:m.go c<m/-2`},
		{`[{name: c, in: a.txt, steps: [{map: m.go}, {coalesce: 2}, {map: r.wasm}]}]`, `c-map<a.txt:m.go c<c-map:r.wasm/-2`},
		{`[{name: c, in: a.txt, steps: [{repartition: 4}, {coalesce: 2}]}]`, `c-split<a.txt>4 c-repartition<c-split c<c-repartition/-2`},
		{`[{name: c, in: a.txt, steps: [sort, {coalesce: 2}, {map: m.go}]}]`, `c-split<a.txt:keys>1 c-sort<c-split:values c<c-sort:m.go/-2`},
		{`[{name: s, in: [a.txt, "mesh:/data/*.txt"]}]`, `s<a.txt,mesh:/data/*.txt`},
		{`[{name: s, in: a.txt, sort: -n}]`, `s-split<a.txt:keys>1 s<s-split:values`},
		{`[{name: x, in: a.txt}, {name: s, from: x, sort: {by: -u, partitions: 3}}]`,
			`s-sample<a.txt:keys:pick s-splitters<s-sample:splitters/-1 x<a.txt+s-splitters:keys>3 s<x:distinct:values`},
		{`[{name: s, in: {paths: a.txt, format: fixed 100}, sort: {length: 10}}]`, `s-split<a.txt:fixed>1 s<s-split:values`},
		{`[{name: s, in: {paths: u.csv, format: {csv: {header: true}}}, head: 3}]`, `s-header<u.csv:head s-csv<u.csv+s-header:csv:head>1 s<s-csv:head`},
		{`[{name: s, in: {paths: u.csv, format: csv}}]`, `s<u.csv:csv`},
		{`[{name: s, in: {paths: a.txt, format: jsonl}}]`, `s<a.txt`},
		{`[{name: s, in: {paths: a.txt, format: {jsonl: [a, b]}}}]`, `s<a.txt:json`},
		{`[{name: s, in: {paths: "*.txt", format: whole}, map: m.go}]`, `s<a.txt,b.txt:m.go`},
		{`[{name: s, in: a.txt, sketch: {kind: hll, precision: 12}}]`, `s-split<a.txt:sketch>1^sketch-merge s<s-split:sketch-estimate`},
		{`[{name: b, in: a.txt, sketch: {kind: bloom, capacity: 100, rate: 1%, estimate: false}}, {name: f, in: b.txt, beside: b, op: sketch-filter}]`,
			`b-split<a.txt:sketch>1^sketch-merge b<b-split:sketch-merge f<b.txt+b:sketch-filter`},
		{`[{name: o, in: a.txt, steps: [{op: {keys: {options: [-n]}}}, {op: {head: {n: 2, format: pairs}}}, {op: values}]}]`, `o<a.txt:keys:head:values`},
		{`[{name: s, in: a.txt, steps: [{sample: 10%}, {sort: {partitions: 2}}]}]`,
			`s-sample<a.txt:sample:keys:pick s-splitters<s-sample:splitters/-1 s-sampled<a.txt+s-splitters:sample:keys>2 s<s-sampled:values`},
	} {
		got := outline(must(t, "stages: "+test.stages))
		if got != test.want {
			t.Errorf("%s\nis  %s\nnot %s", test.stages, got, test.want)
		}
	}
}

// TestOptions checks that Options override the file.
func TestOptions(t *testing.T) {
	text := "in: {paths: none.txt, format: csv}\npartitions: 2\nstages: [{name: r, reduce: \"exec:r\"}]"
	spec, err := jobfile.Parse("job.yaml", []byte(text), jobfile.Options{Inputs: []string{"other"}, Partitions: 5, Disk: disk})
	if got := outline(spec); err != nil || got != "r-csv<other:csv>5 r<r-csv:r" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestCompress(t *testing.T) {
	for _, s := range must(t, "compress: true\nstages: [{name: s, in: a.txt, sort: {partitions: 2}}]").Stages {
		if s.Packed != (s.Partitions > 0) {
			t.Errorf("stage %s with %d partitions: packed is %t", s.Name, s.Partitions, s.Packed)
		}
	}
}

// mistakes unwraps the errors of a job file.
func mistakes(t *testing.T, err error) []jobfile.Mistake {
	t.Helper()
	var m *jobfile.Mistakes
	if !errors.As(err, &m) || len(m.All) == 0 {
		t.Fatalf("got the error %v, want *Mistakes", err)
	}
	return m.All
}

func TestRequireResources(t *testing.T) {
	got := must(t, "require: {gpu: 0.5, gpu_memory: 2GiB, resources: {license: 2}, nodes: attic}\nstages: [{name: s, in: a.txt}]").Require
	want := protocol.Require{MilliGPUs: 500, GPUMemory: 2 << 30, Resources: []protocol.Amount{{Name: "license", N: 2}}, Nodes: []string{"attic"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
