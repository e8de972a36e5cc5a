//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

const scripts = "../../examples/streaming/"

const (
	byFirstField = "-D mapreduce.partition.keypartitioner.options=-k1,1 -partitioner org.apache.hadoop.mapred.lib.KeyFieldBasedPartitioner"
	comparator   = "mapreduce.job.output.key.comparator.class=org.apache.hadoop.mapreduce.lib.partition.KeyFieldBasedComparator"
)

// TestStreaming runs Hadoop Streaming scripts on three sandboxed nodes, and compares the results with
// equivalent shell pipelines.
func TestStreaming(t *testing.T) {
	needs.Tools(t, "python3", "awk", "sort")
	needsSandbox(t)
	m := newMachine(t)
	a := m.start("a", "--sandbox")
	b := m.start("b", "--sandbox", "--join", a.invite())
	c := m.start("c", "--sandbox", "--join", a.invite())
	m.meets(a, b, c)
	s := &streamer{t: t, p: b, dir: t.TempDir()}
	s.books(3, 400)
	s.tables()
	t.Run("word count", s.wordCount)
	t.Run("inverted index", s.invertedIndex)
	t.Run("join", s.join)
	t.Run("secondary sort", s.secondarySort)
	t.Run("aggregate", s.aggregate)
	t.Run("maps alone", s.mapsAlone)
	t.Run("refusals", s.refusals)
	t.Run("line endings", s.lineEndings)
	t.Run("partition fields", s.partitionFields)
	t.Run("shared tree", s.sharedTree)
	t.Run("idle timeout", s.idleTimeout)
}

// streamer runs the command on a node.
type streamer struct {
	t   *testing.T
	p   *process
	dir string
	n   int // number of outputs so far
}

func (s *streamer) write(name, text string) {
	path := filepath.Join(s.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// books writes files of words, with empty lines.
func (s *streamer) books(files, lines int) {
	for i := range files {
		var b strings.Builder
		for j := range lines {
			for k := range (i + j*j) % 9 {
				fmt.Fprintf(&b, "%c%s ", 'a'+(i+j*k)%26, strings.Repeat("b", j*k%4))
			}
			b.WriteString("\n")
		}
		s.write(fmt.Sprintf("books/book%d.txt", i), b.String())
	}
	s.write("books/_SUCCESS", "")
	s.write("books/.hidden", "hidden\n")
}

// tables writes customers, orders (some without a customer) and temperatures.
func (s *streamer) tables() {
	var customers, orders strings.Builder
	for i := range 200 {
		fmt.Fprintf(&customers, "c%d,name %d\n", i*7%200, i)
	}
	for i := range 1000 {
		fmt.Fprintf(&orders, "o%04d,c%d,%d\n", i, i*i%230, i%91)
	}
	s.write("customers.csv", customers.String())
	s.write("orders.csv", orders.String())
	for year := 1990; year < 1996; year++ {
		var days strings.Builder
		for day := range 200 {
			fmt.Fprintf(&days, "s%d,%d-%03d,%.1f\n", day%7, year-day%2, day, float64((day*day*year)%600)/10-20)
		}
		s.write(fmt.Sprintf("weather/%d.csv", year), days.String())
	}
}

// run runs the command with the space-separated options and further arguments. It returns the
// output parts and standard error.
func (s *streamer) run(t *testing.T, options string, more ...string) (parts []string, said string) {
	t.Helper()
	s.n++
	out := filepath.Join(s.dir, fmt.Sprintf("new/out%d", s.n))
	args := append(append([]string{"streaming"}, strings.Fields(options)...), append(more, "-output", out)...)
	_, said, status := s.p.run(args...)
	if status != 0 {
		t.Fatalf("%q exited with status %d:\n%s", args, status, said)
	}
	if _, err := os.Stat(filepath.Join(out, "_SUCCESS")); err != nil {
		t.Error(err)
	}
	names, err := filepath.Glob(filepath.Join(out, "part-*"))
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range names {
		if filepath.Base(name) != fmt.Sprintf("part-%05d", i) {
			t.Errorf("part %d is called %s", i, name)
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		parts = append(parts, string(text))
	}
	return parts, said
}

// pipe runs a shell command in the input directory, with the scripts in $S, and returns its output.
func (s *streamer) pipe(t *testing.T, command string) string {
	t.Helper()
	full, err := filepath.Abs(scripts)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", command)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), "LC_ALL=C", "S="+full)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return string(out)
}

func sorted(text string) string {
	lines := strings.SplitAfter(text, "\n")
	slices.Sort(lines)
	return strings.Join(lines, "")
}

func (s *streamer) wordCount(t *testing.T) {
	want := s.pipe(t, "cat books/*.txt | python3 $S/wc_mapper.py 2>/dev/null | sort | python3 $S/wc_reducer.py")
	program := "-files " + scripts + "wc_mapper.py," + scripts +
		"wc_reducer.py -mapper wc_mapper.py -reducer wc_reducer.py -input " + filepath.Join(s.dir, "books")
	parts, said := s.run(t, program)
	if len(parts) != 1 || parts[0] != want {
		t.Errorf("%d parts, or different from the pipeline: %s", len(parts), firstDifference(parts[0], want))
	}
	empty := s.pipe(t, "cat books/*.txt | grep -c '^$'") // ends in a newline
	if line := "\tWordCount\n\t\tEmptyLines=" + empty; !strings.Contains(said, "Counters: 1\n"+line) {
		t.Errorf("stderr is %q, want %q", said, line)
	}
	parts, _ = s.run(t, program+" -combiner wc_reducer.py -numReduceTasks 3")
	if len(parts) != 3 || sorted(strings.Join(parts, "")) != sorted(want) {
		t.Errorf("the %d parts differ from the pipeline's output", len(parts))
	}
}

func (s *streamer) invertedIndex(t *testing.T) {
	want := s.pipe(t, `for f in books/*.txt; do mapreduce_map_input_file=$PWD/$f python3 $S/index_mapper.py <$f; done | sort | python3 $S/index_reducer.py`)
	parts, _ := s.run(t, "-D mapreduce.job.name=index -D mapreduce.input.fileinputformat.split.maxsize=1000 -mapper index_mapper.py",
		"-file", scripts+"index_mapper.py", "-file", scripts+"index_reducer.py", "-reducer", "python3 index_reducer.py",
		"-input", filepath.Join(s.dir, "books/b*.{txt,text}"), "-verbose")
	if parts[0] != want {
		t.Errorf("different from the pipeline: %s", firstDifference(parts[0], want))
	}
}

func (s *streamer) join(t *testing.T) {
	want := s.pipe(t, "cat customers.csv orders.csv | awk -f $S/join_mapper.awk | sort | awk -f $S/join_reducer.awk 2>lost")
	parts, said := s.run(t, "-D stream.num.map.output.key.fields=2 -numReduceTasks 3 "+byFirstField,
		"-files", scripts+"join_mapper.awk#map,"+scripts+"join_reducer.awk", "-mapper", "awk -f map", "-reducer", "awk -f join_reducer.awk",
		"-input", filepath.Join(s.dir, "orders.csv")+","+filepath.Join(s.dir, "customers.csv"))
	if len(parts) != 3 || sorted(strings.Join(parts, "")) != sorted(want) {
		t.Errorf("the %d parts differ from the pipeline's output", len(parts))
	}
	if lost := strings.Count(s.pipe(t, "cat lost"), "\n"); lost == 0 || !strings.Contains(said, fmt.Sprintf("OrdersWithoutCustomer=%d\n", lost)) {
		t.Errorf("%d orders without a customer, but stderr is %q", lost, said)
	}
}

func (s *streamer) secondarySort(t *testing.T) {
	parts, _ := s.run(t, byFirstField+" -D mapreduce.map.output.key.field.separator=. -D "+comparator+" -numReduceTasks 4 -reducer cat",
		"-D", "mapreduce.partition.keycomparator.options=-k1,1 -k2,2nr", "-file", scripts+"hottest_mapper.awk",
		"-mapper", "awk -f hottest_mapper.awk", "-input", filepath.Join(s.dir, "weather"))
	if len(parts) != 4 {
		t.Fatalf("%d parts", len(parts))
	}
	seen := map[string]int{}
	for p, text := range parts {
		s.write("part", text)
		if want := s.pipe(t, "sort -s -t. -k1,1 -k2,2nr part"); text != want {
			t.Errorf("part %d: %s", p, firstDifference(text, want))
		}
		for line := range strings.Lines(text) {
			if q, known := seen[line[:4]]; known && p != q {
				t.Fatalf("the year %s appears in two parts", line[:4])
			}
			seen[line[:4]] = p
		}
	}
	if want := s.pipe(t, "cat weather/* | awk -f $S/hottest_mapper.awk"); sorted(strings.Join(parts, "")) != sorted(want) {
		t.Error("lines were lost or changed")
	}
}

func (s *streamer) aggregate(t *testing.T) {
	mapper := `awk '{ for (i = 1; i <= NF; i++) print "LongValueSum:" length($i) "\t1" }'`
	want := s.pipe(t, "cat books/*.txt | awk '{ for (i = 1; i <= NF; i++) n[length($i)]++ } END { for (k in n) print k \"\\t\" n[k] }' | sort")
	s.write("lengths.sh", "#!/bin/sh\n"+mapper+"\n")
	parts, _ := s.run(t, "-mapper lengths.sh -reducer aggregate -file "+filepath.Join(s.dir, "lengths.sh"), "-input", filepath.Join(s.dir, "books"))
	if parts[0] != want {
		t.Errorf("not what awk counts: %s", firstDifference(parts[0], want))
	}
}

func (s *streamer) mapsAlone(t *testing.T) {
	s.write("env.sh", "cat >/dev/null; env | grep -E '^(mapreduce_|CMD)' | grep -v _job_id= | sed 's/task_[^=]*_m_/task_m_/; s|=/.*/|=|' | sort\n")
	parts, said := s.run(t, "-D mapreduce.job.reduces=0 -D mapreduce.some.thing=x -cmdenv CMD=set -mapper",
		"sh env.sh", "-file", filepath.Join(s.dir, "env.sh"), "-input", filepath.Join(s.dir, "books"))
	want := func(i int) string {
		return fmt.Sprintf("CMD=set\nmapreduce_job_reduces=0\nmapreduce_map_input_file=book%d.txt\n"+
			"mapreduce_map_input_length=%s\nmapreduce_map_input_start=0\n"+
			"mapreduce_some_thing=x\nmapreduce_task_id=task_m_%06d\nmapreduce_task_ismap=true\nmapreduce_task_partition=%d\n",
			i, strings.TrimSpace(s.pipe(t, fmt.Sprintf("wc -c <books/book%d.txt", i))), i, i)
	}
	for i, text := range parts {
		if text != want(i) {
			t.Errorf("a mapper sees %s, want %s", text, want(i))
		}
	}
	if len(parts) != 3 || !strings.Contains(said, "-D mapreduce.some.thing is ignored, except that programs see it as mapreduce_some_thing") {
		t.Errorf("%d parts; stderr is %q", len(parts), said)
	}
}

func (s *streamer) refusals(t *testing.T) {
	in := filepath.Join(s.dir, "books")
	_, said, status := s.p.run("streaming", "-input", in, "-output", in, "-mapper", "cat")
	if status != 1 || !strings.Contains(said, "already exists") {
		t.Errorf("an output that exists: status %d, %s", status, said)
	}
	_, said, status = s.p.run("streaming", "-input", in, "-output", filepath.Join(s.dir, "failed"), "-mapper", "false")
	if status != 1 || !strings.Contains(said, "exit status 1") {
		t.Errorf("a mapper that fails: status %d, %s", status, said)
	}
	if _, err := os.Stat(filepath.Join(s.dir, "failed")); err == nil {
		t.Error("a job that failed left an output")
	}
	if parts, _ := s.run(t, "-D stream.non.zero.exit.is.failure=false -mapper", "false", "-input", in); len(parts) != 1 || parts[0] != "" {
		t.Errorf("a mapper that may fail gave %q", parts)
	}
}

func (s *streamer) lineEndings(t *testing.T) {
	s.write("letters", "a\na\n")
	parts, _ := s.run(t, "-input "+filepath.Join(s.dir, "letters"),
		"-mapper", `awk '{ printf "%s\r\n", $0 }'`, "-reducer", `awk '{ printf "%d\r\n", length($0) }'`)
	if parts[0] != "1\n1\n" {
		t.Errorf("got %q, want two lines without carriage returns", parts[0])
	}
}

func (s *streamer) partitionFields(t *testing.T) {
	s.write("keys", "a\t1\tx\na\t2\tx\na\t3\tx\na\t4\tx\n")
	for _, property := range []string{"num.key.fields.for.partition=1", "mapreduce.partition.keypartitioner.options=-k 1,1"} {
		parts, _ := s.run(t, "-D stream.num.map.output.key.fields=2 -numReduceTasks 3 -partitioner org.apache.hadoop.mapred.lib.KeyFieldBasedPartitioner",
			"-D", property, "-input", filepath.Join(s.dir, "keys"))
		if strings.Count(parts['a'%3], "\n") != 4 {
			t.Errorf("%s: got parts %q, want all lines in one", property, parts)
		}
	}
}

func (s *streamer) sharedTree(t *testing.T) {
	for _, name := range []string{"flat/part", "flat/_SUCCESS", "flat/.part.crc", "flat/_logs/x", "deep/part", "deep/sub/part"} {
		s.write("tree/"+name, name+"\n")
	}
	s.p.must("put", filepath.Join(s.dir, "tree"), "/tree")
	for options, want := range map[string]string{
		"-input mesh:/tree/flat":                                    "flat/part\n",
		"-input mesh:/tree/flat/*":                                  "flat/part\n",
		"-input mesh:/tree/deep -D mapred.input.dir.recursive=true": "deep/part\ndeep/sub/part\n",
	} {
		if parts, _ := s.run(t, options); parts[0] != want {
			t.Errorf("%s: got %q, want %q", options, parts[0], want)
		}
	}
	_, said, status := s.p.run("streaming", "-input", "mesh:/tree/deep", "-output", filepath.Join(s.dir, "deep"))
	if status != 1 || !strings.Contains(said, "mesh:/tree/deep/sub is a subdirectory") {
		t.Errorf("a subdirectory: status %d, %s", status, said)
	}
}

func (s *streamer) idleTimeout(t *testing.T) {
	s.write("line", "x\n")
	_, said, status := s.p.run("streaming", "-D", "mapreduce.task.timeout=100", "-mapper", "sleep 60",
		"-input", filepath.Join(s.dir, "line"), "-output", filepath.Join(s.dir, "idle"))
	if status != 1 || !strings.Contains(said, "did not read or write anything for 100ms") {
		t.Errorf("an idle mapper: status %d, %s", status, said)
	}
}
