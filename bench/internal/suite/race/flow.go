package race

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/bench/internal/inputs"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

const (
	shellName = "shell"
	// storedSuffix marks the variant of a race whose input is added to the mesh before the clock starts.
	storedSuffix = "-stored"
	// byWord sorts by the bytes of the key alone, as the mesh does. A plain sort would put a word after
	// longer words that continue with a byte below tab.
	byWord = "LC_ALL=C sort -s -t '\t' -k 1,1"
)

// flowRivals are the values of --rivals. Dask and Spark need bench/rivals/requirements.txt.
var flowRivals = []string{"dask", "spark", "parallel"}

// flowRaces returns the races of committed jobs, whose results must equal a shell pipeline's byte for
// byte. Spark skips the source tree because it reads only UTF-8, and no other sort is stable.
func flowRaces() (all []race) {
	rival := func(name, workload string) entrant {
		return entrant{name: name, optional: true, run: python("bench/rivals/"+name+"_rival.py", workload)}
	}
	count := entrant{name: shellName, reference: true, run: countHalves}
	sort := entrant{name: shellName, reference: true,
		run: script(`LC_ALL=C sort -s -k1.1,1.10 -S "$MEMORY" --parallel="$CORES" "$IN" >"$OUT"`)}
	parallel := entrant{name: "parallel", optional: true, run: script(
		`parallel --will-cite -j "$WORKERS" '"$BIN/map" <{}' ::: "$IN"/* | ` + byWord + ` | "$BIN/reduce" >"$OUT"`)}
	for _, w := range []struct {
		race
		spec func(l *lap, input string) node.JobSpec
	}{
		{race{name: "flow-source", workload: "word count of up to %d files of Go's source", size: 100_000,
			input: writeSource, rivals: []entrant{count, rival("dask", "words")}}, wordsSpec},
		{race{name: "flow-zipf", workload: "word count of %d bytes with 100,000 distinct words", size: 256 * mib,
			input:  writeZipf,
			rivals: []entrant{count, rival("dask", "words"), rival("spark", "words"), parallel}}, wordsSpec},
		{race{name: "flow-sort", workload: "stable sort of %d records of 100 bytes by their first 10", size: 1_000_000,
			input: records(0), rivals: []entrant{sort, rival("dask", "records"), rival("spark", "records")}}, sortSpec},
		{race{name: "flow-skew", workload: "sort of %d records, of which 40 %% have one of two keys", size: 1_000_000,
			input: records(40), rivals: []entrant{sort}}, sortSpec},
	} {
		w.nodes, w.faults = 4, true
		w.warm = true
		whole, stored := w.race, w.race
		whole.ours = mesh(func(l *lap) float64 { return l.job(w.spec(l, l.in)) })
		stored.name, stored.workload = w.name+storedSuffix, w.workload+", already in the mesh"
		stored.ours = mesh(func(l *lap) float64 {
			added, err := l.submitter().Client.Add(l.Context(), l.in, nil)
			l.Must(err)
			return l.job(w.spec(l, added.CID.String()))
		})
		all = append(all, whole, stored)
	}
	return all
}

// job submits a job and writes its result to a file.
func (l *lap) job(spec node.JobSpec) float64 {
	spec.Mode, spec.Copies = protocol.Strict, l.copies
	syscall.Sync() // keep the writes of a stored input out of the measurement
	return timed(func() {
		job, err := l.mesh.Founder().Submit(l.Context(), spec, nil)
		l.Must(err)
		committed, before := time.Now(), l.mesh.CPUSeconds()
		var seconds, used float64
		watch := func(st node.JobStatus) {
			if seconds == 0 && st.Root.Defined() { // the result is provisional or final
				seconds, used = time.Since(committed).Seconds(), l.mesh.CPUSeconds()-before
			}
		}
		watch(l.await(job, watch))
		l.add(held, "s", seconds)
		l.add(heldCPU, "s", used)
		out, err := os.Create(l.out)
		l.Must(err)
		_, err = l.mesh.Founder().Result(l.Context(), job, out)
		l.Must(errors.Join(err, out.Close()))
	})
}

func wordsSpec(l *lap, input string) node.JobSpec {
	spec := node.JobSpec{
		Name: "words", Inputs: []string{input},
		Map:    node.ProgramSpec{Kind: protocol.Exec, Command: "./map"},
		Reduce: &node.ProgramSpec{Kind: protocol.Exec, Command: "./reduce"},
		Files:  []string{l.Build("map", tools["map"]), l.Build("reduce", tools["reduce"])},
	}
	if l.combine {
		spec.Combine = spec.Reduce
	}
	return spec
}

// sortSpec returns the job that "meshnode sort --record-size 100 --key 0:10" submits.
func sortSpec(l *lap, input string) node.JobSpec {
	stages, err := flow.SortFixed(flow.Sorting{
		Name: "sort", Source: node.StageSpec{Inputs: []string{input}},
		Bytes: l.bytes, Partitions: flow.Partitions(l.bytes, l.nodeCount()*l.slots),
	}, sortkey.Fixed{Size: inputs.LineBytes, Length: keyBytes})
	l.Must(err)
	return node.JobSpec{Name: "sort", Stages: stages}
}

// countHalves counts the words of both halves of the input's files at once, and merges the counts.
func countHalves(l *lap) float64 {
	files, total, err := inputs.ListFiles(l.in)
	l.Must(err)
	var halves [2][]byte
	for _, f := range files {
		i := min(1, 2*f.Offset/max(1, total))
		halves[i] = append(halves[i], f.Path+"\x00"...)
	}
	l.Must(errors.Join(os.WriteFile(l.in+".0", halves[0], 0o600), os.WriteFile(l.in+".1", halves[1], 0o600)))
	return script(`for i in 0 1; do xargs -0 cat <"$IN.$i" | "$BIN/map" | ` + byWord + ` | "$BIN/reduce" >"$OUT.$i" & done
		wait; ` + byWord + ` -m "$OUT.0" "$OUT.1" | "$BIN/reduce" >"$OUT"`)(l)
}

// writeSource copies up to n text files of the Go source tree. Each gets a new first line, because a
// mesh does not transfer or write blocks that it already has.
func writeSource(path string, n int, seed uint64) (inputs.Check, error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, fmt.Errorf("asking for GOROOT: %w", err)
	}
	source := os.DirFS(filepath.Join(strings.TrimSpace(string(root)), "src"))
	return inputs.SameAsFirst(), fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || n == 0 {
			return err
		}
		data, err := fs.ReadFile(source, name)
		if err != nil || bytes.ContainsAny(data, "\x00\r") { // the mesh converts line ends, and cat does not
			return err
		}
		n--
		data = bytes.TrimSuffix(data, []byte("\n")) // every file must end with one, or cat would join two words
		return inputs.WriteNested(filepath.Join(path, name), fmt.Appendf(nil, "seed %d\n%s\n", seed, data))
	})
}

// writeZipf writes eight files of words, whose vocabulary just fits in the mapper's table.
func writeZipf(path string, size int, seed uint64) (inputs.Check, error) {
	const files, distinct = 8, 100_000
	err := os.Mkdir(path, 0o700)
	for i := range files {
		_, more := inputs.WriteZipfLines(filepath.Join(path, strconv.Itoa(i)), int64(size/files), distinct, seed+uint64(i))
		err = errors.Join(err, more)
	}
	return inputs.SameAsFirst(), err
}

const keyBytes = 10

// records returns a writer of records in the format of "gensort -a": a key of ten printable bytes,
// followed by the rest of a line. The given percentage of them have one of two keys.
func records(skewed int) func(string, int, uint64) (inputs.Check, error) {
	return func(path string, n int, seed uint64) (inputs.Check, error) {
		rng := rand.New(rand.NewPCG(seed, 7))
		return inputs.SameAsFirst(), inputs.WriteFile(path, n, func(line []byte, i int) []byte {
			for range keyBytes {
				line = append(line, byte(' '+rng.IntN(95)))
			}
			if r := rng.IntN(100); r < skewed {
				copy(line, []string{"AAAAAAAAAA", "qqqqqqqqqq"}[r%2])
			}
			for line = fmt.Appendf(line, "  %032X  ", i); len(line) < inputs.LineBytes-2; {
				line = append(line, byte('A'+(i+len(line))%26))
			}
			return append(line, "\r\n"...)
		})
	}
}
