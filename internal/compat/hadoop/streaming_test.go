package hadoop

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// TestWords checks that commands are split as in Hadoop.
func TestWords(t *testing.T) {
	for command, want := range map[string][]string{
		"":                               nil,
		"  mapper.py   -x ":              {"mapper.py", "-x"},
		`awk '{ print $1 "\t1" }' file`:  {"awk", `{ print $1 "\t1" }`, "file"},
		`a "b 'c' d"e ''f`:               {"a", "b 'c' d", "e", "f"},
		"cut -d' ' -f1":                  {"cut", "-d", " ", "-f1"},
		"tab\tis no space | $HOME 'open": {"tab\tis", "no", "space", "|", "$HOME", "open"},
	} {
		if got := words(command); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", command, got, want)
		}
	}
	if got := quoted(`it's`); got != `'it'\''s'` {
		t.Error(got)
	}
}

// here creates files in a new working directory.
func here(t *testing.T, names ...string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for _, name := range names {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestInputs(t *testing.T) {
	here(t, "in/a.txt", "in/b.log", "done/part-00000", "done/_SUCCESS", "deep/x/y", "deep/_logs/z", "odd{1}", "empty/_x")
	cwd, _ := os.Getwd()
	const cid = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"
	for _, c := range []struct{ input, want string }{
		{"in", "in"}, {"in/", "in/"}, {"done", "done/part-00000"}, {"in/*", "in/a.txt in/b.log"}, {"in/*.{txt,log}", "in/a.txt in/b.log"},
		{"{in,done}/*", "in/a.txt in/b.log done/part-00000"}, {"in/a.txt,done/p*", "in/a.txt done/part-00000"}, {"odd{1}", "odd{1}"},
		{"file://" + cwd + "/in/a.txt", cwd + "/in/a.txt"}, {"file:in/[a].txt", "in/a.txt"}, {"done/_*", "done/_SUCCESS"}, {cid, cid},
		{"mesh:/data/{a,b}/*.gz,in/a.txt", "mesh:/data/a/*.gz mesh:/data/b/*.gz in/a.txt"},
	} {
		r := &Request{inputs: []string{c.input}}
		got, err := r.expand()
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, %v, want %q", c.input, got, err, c.want)
		}
	}
	for input, want := range map[string]string{
		"none": "no file", "in/*.csv": "no file", "hdfs://host/x": "not on this machine", "deep": "recursive=true",
		"empty": "all files are hidden", "in/[": "pattern",
	} {
		r := &Request{inputs: []string{input}}
		if _, err := r.expand(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", input, err, want)
		}
	}
	r := &Request{inputs: []string{"deep"}, conf: conf{recursive: true}}
	if got, err := r.expand(); err != nil || !slices.Equal(got, []string{"deep/x/y"}) {
		t.Errorf("%q, %v", got, err)
	}
}

func parse(t *testing.T, line string) (*Request, error) {
	t.Helper()
	return Parse(strings.Fields(line))
}

// job returns the job for a command line as JSON, followed by its operations.
func job(t *testing.T, line string) (string, *Request) {
	t.Helper()
	r, err := parse(t, line)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	spec, err := r.Job(t.TempDir())
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	text, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	var ops []string
	for _, s := range spec.Stages {
		for _, p := range s.Steps {
			if p.Kind == protocol.Builtin {
				ops = append(ops, p.Func+string(p.Args))
			}
		}
	}
	return string(text) + strings.Join(ops, " "), r
}

func TestJob(t *testing.T) {
	here(t, "in/a", "m.py", "r.py")
	const io = " -input in -output out "
	for _, c := range []struct {
		line string
		want []string
		not  string
	}{
		{io + "-mapper m.py -file m.py",
			[]string{`"inputs":["in"]`, `"apart":true`, `"partitions":1`, `chmod +x './m.py'`, `PATH=.:$PATH 'm.py'`, `/m.py"]`},
			"combine"},
		{io + "-file m.py r.py -input m.py r.py", []string{`/m.py","`, `/r.py"]`, `"inputs":["in","m.py","r.py"]`, `"skip_hidden":true`}, ""},
		{io + "-D num.key.fields.for.partition=2 -D mapred.text.key.partitioner.options=-k3 -partitioner KeyFieldBasedPartitioner",
			[]string{`"partition":"-k1,2"`}, ""},
		{io + "-mapper cat -reducer NONE", []string{`'cat'`}, "partitions"},
		{io + "-numReduceTasks 0", []string{`"name":"map"`}, "partitions"},
		{io + "-mapper org.apache.hadoop.mapred.lib.IdentityMapper -reducer org.apache.hadoop.mapred.lib.IdentityReducer -combiner r.py",
			[]string{`"partitions":1`, `"combine":{"kind":"exec"`, "'r.py'"}, `"steps"`},
		{io + "-reducer aggregate -jobconf mapred.reduce.tasks=3", []string{`"partitions":3`, `"combine":{"kind":"op","func":"sum"`, "LongValueSum"}, ""},
		{io + "-D mapreduce.job.name=n -D mapreduce.task.timeout=5000 -Dmapreduce.map.memory.mb=64 " +
			"-D mapreduce.reduce.memory.mb=32 -D mapred.max.split.size=7 -D a.b-c=d",
			[]string{`"name":"n"`, `"idle_timeout":5000000000`, `"timeout":86400000000000`, `"memory":67108864`, `"split":7`,
				`"mapreduce_job_name=n"`, `"a_b_c=d"`, `"mapreduce_map_memory_mb=64"`}, ""},
		{io + "-files m.py#mapper,r.py -mapper mapper -cmdenv A=b=c -D A=x", []string{`/mapper"`, `"A=b=c"`, `chmod +x './mapper'`}, `A=x`},
		{io + "-D stream.map.output.field.separator=. -D stream.num.map.output.key.fields=4 " +
			"-D mapreduce.map.output.key.field.separator=. -D mapreduce.partition.keypartitioner.options=-k1,2 " +
			"-partitioner org.apache.hadoop.mapred.lib.KeyFieldBasedPartitioner -numReduceTasks 12 -combiner cat",
			[]string{`"pairs":true`,
				`hadoop{"separator":".","fields":4,"between":"","within":".","partition":"-k1,2","sort":"","partitions":12}`, "values{}"}, "combine"},
	} {
		text, _ := job(t, c.line)
		for _, want := range c.want {
			if !strings.Contains(text, want) {
				t.Errorf("%s\ngives %s\nwithout %s", c.line, text, want)
			}
		}
		if c.not != "" && strings.Contains(text, c.not) {
			t.Errorf("%s\ngives %s\nwith %s", c.line, text, c.not)
		}
	}
	_, r := job(t, io+"-D mapred.foo=1 -D mine.foo=2 -D mapreduce.partition.keypartitioner.options=-k1 -D mapreduce.partition.keycomparator.options=-n")
	if notes := strings.Join(r.Notes(), "\n"); len(r.Notes()) != 3 ||
		!strings.Contains(notes, "mapred.foo is ignored, except that programs see it as mapred_foo") ||
		!strings.Contains(notes, "without -partitioner") || !strings.Contains(notes, "without -D mapreduce.job.output.key.comparator.class") {
		t.Errorf("notes: %s", notes)
	}
	r, err := Parse(append(strings.Fields(io), "-mapper", "sort | uniq -c"))
	if err != nil {
		t.Fatal(err)
	}
	spec, err := r.Job(t.TempDir())
	if notes := strings.Join(r.Notes(), "\n"); err != nil || !strings.Contains(notes, "the mapper gets | as an argument") ||
		!strings.HasPrefix(spec.Name, "streaming sort | uniq -c") {
		t.Errorf("of a pipe: %q, %v, notes: %s", spec.Name, err, notes)
	}
}

func TestRefusals(t *testing.T) {
	here(t, "in/a", "m.py", "dir/m.py")
	for line, want := range map[string]string{
		"":                     "-input",
		"-input in":            "-output",
		"-input in -output":    "requires an argument",
		"-frob":                "unknown option -frob",
		"in":                   "expected an option, not in: quote",
		"-archives x.zip":      "one by one",
		"-background":          "run --detach",
		"-D x":                 "KEY=VALUE",
		"-numReduceTasks many": "number of reduce tasks",
		"-inputformat org.apache.hadoop.mapred.lib.NLineInputFormat":      "only TextInputFormat",
		"-partitioner org.apache.hadoop.mapred.lib.TotalOrderPartitioner": "only KeyFieldBasedPartitioner and HashPartitioner",
		"-D mapreduce.output.textoutputformat.separator=,":                "not supported",
		"-D stream.num.map.output.key.fields=0":                           "at least 1",
		"-file none":                                                      "none",
		"-file dir":                                                       "not a file",
		"-file m.py -file dir/m.py":                                       "two files",
		"-input in -output hdfs://x/y":                                    "not on this machine",
		"-input in -output o -numReduceTasks 100000":                      "at most 4096",
	} {
		if _, err := parse(t, line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	for line, want := range map[string]string{
		"-mapper org.apache.hadoop.mapred.lib.RegexMapper": "is not supported",
		"-mapper aggregate":      "aggregate as the reducer",
		"-cmdenv MESHNODE_JOB=x": "are reserved",
		"-input missing":         "no file",
	} {
		r, err := parse(t, "-input in -output out "+line)
		if err == nil {
			_, err = r.Job(t.TempDir())
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	if r, err := parse(t, "-mapper x --help"); err != nil || !r.Help {
		t.Errorf("help: %v", err)
	}
	if r, err := Parse([]string{"--dir", "/d", "--dir=/e", "-help"}); err != nil || r.Dir != "/e" {
		t.Errorf("--dir: %v", err)
	}
}
