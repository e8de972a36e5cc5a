//go:build e2e

package main_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// TestTables runs sort --csv, join --csv and a job file over local files and the shared tree.
func TestTables(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	path := func(name string) string { return filepath.Join(m.dir, name) }
	people, pets, job := path("people.csv"), path("pets.csv"), path("job.yaml")
	writeText(t, people, "id,name\r\n10,\"Lee, Ann\"\r\n9,\"two\nlines\"\r\n,nobody\r\n")
	writeText(t, pets, "name;owner\nRex;9\nTom;7\nstray;\n")
	writeText(t, job, "output: csv\nstages: [{name: s, in: 'mesh:/sales', aggregate: {by: year, mean: amount}}]")
	prices, owners := path("prices.csv"), path("owners.csv")
	writeText(t, prices, "price\n\"9,200\"\n\"10,000\"\n")
	writeText(t, owners, "owner\n9.0\n")
	type sale struct{ Amount float64 }
	for dir, rows := range map[string][]sale{"sales/year=2023": {{0.1}, {0.2}}, "sales/year=2024": {{7}}} {
		if err := os.MkdirAll(path(dir), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := parquet.WriteFile(path(dir+"/part-0.parquet"), rows); err != nil {
			t.Fatal(err)
		}
	}
	writeText(t, path("sales/_SUCCESS"), "")
	for _, c := range []struct {
		args           []string
		status         int
		stdout, stderr string
	}{
		{[]string{"sort", "--csv", "-k", "id", "--split", "8", "--partitions", "2", people}, 0, "id,name\n9,\"two\nlines\"\n10,\"Lee, Ann\"\n,nobody\n", ""},
		{[]string{"sort", "--csv", "-k", "name:fr", pets}, 0, "name;owner\nTom;7\nstray;\nRex;9\n", ""},
		{[]string{"sort", "--csv", "-u", "-k2,2nr", path("sales")}, 0, "Amount,year\n7,2024\n0.1,2023\n", ""},
		{[]string{"sort", "--csv", "-k", "age", people}, 1, "", `there is no column "age": the columns are id, name`},
		{[]string{"sort", "--csv", "-k", "price", prices}, 1, "", `"9,200" has a thousands separator`},
		{[]string{"sort", "--csv", "-k", "price:t", prices}, 0, "price\n\"10,000\"\n\"9,200\"\n", ""},
		{[]string{"join", "--csv", "--by", "owner", owners, pets}, 1, "", "several spellings of numbers"},
		{[]string{"sort", "--header", people}, 2, "", "--csv"},
		{[]string{"join", "--csv", "--by", "id=owner", "--partitions", "2", people, pets}, 0, "id,name,pets.name\n9,\"two\nlines\",Rex\n", ""},
		{[]string{"join", "--csv", "-2", "2", "-v", "2", people, pets}, 0, "name,owner\nstray,\nTom,7\n", ""},
		{[]string{"join", "--csv", "-2", "2", "-a", "1", "-e", "none", "--broadcast",
			"--form", "pets.name", people, pets}, 0, "pets.name\nnone\nRex\nnone\n", ""},
		{[]string{"join", "--by", "id", people, pets}, 2, "", "add --csv"},
		{[]string{"fs", "put", path("sales"), "/sales"}, 0, "", ""},
		{[]string{"run", job}, 0, "year,mean_Amount\n2023,0.15\n2024,7\n", ""},
	} {
		stdout, stderr, status := a.run(c.args...)
		if status != c.status || stdout != c.stdout && c.args[0] != "fs" || !strings.Contains(stderr, c.stderr) {
			t.Errorf("%q: status %d, stdout %q, stderr %q", c.args, status, stdout, stderr)
		}
	}
	b := m.start("b", "--join", a.invite())
	m.meets(a, b)
	checkAmbiguousTables(t, m.dir, a, b)
	b.interrupt()
	a.interrupt()
}

// checkAmbiguousTables runs jobs whose fault no single task can see. Every way to their result must fail without
// output, and must succeed once the column has a type.
func checkAmbiguousTables(t *testing.T, dir string, submitter, other *process) {
	first, second := filepath.Join(dir, "first.csv"), filepath.Join(dir, "second.csv")
	job, out := filepath.Join(dir, "ambiguous.yaml"), filepath.Join(dir, "out.csv")
	for _, c := range []struct{ verb, first, second, asText string }{
		{"aggregate: {by: k, count}", "1", "1.0", "k,count\n1,1\n1.0,1\n"},
		{"sort: k", "10:15", "9:30", "k\n10:15\n9:30\n"},
	} {
		writeText(t, first, "k\n"+c.first+"\n")
		writeText(t, second, "k\n"+c.second+"\n")
		describe := func(options string) {
			const text = "output: csv\nsplit: 7\nstages: [{name: s, in: {paths: [%q, %q], format: {csv: {%s}}}, %s}]"
			writeText(t, job, fmt.Sprintf(text, first, second, options, c.verb))
		}
		refuses := func(p *process, args ...string) {
			t.Helper()
			stdout, stderr, status := p.run(args...)
			if status != 1 || stdout != "" || !strings.Contains(stderr, "the result is not valid") || strings.Contains(stderr, `"state"`) {
				t.Errorf("%s: %q on %s: status %d, stdout %q, stderr %q", c.verb, args, p.name, status, stdout, stderr)
			}
			if _, err := os.Stat(out); !errors.Is(err, fs.ErrNotExist) {
				t.Fatalf("%s: %q on %s has written its output: %v", c.verb, args, p.name, err)
			}
		}

		describe("header: true")
		refuses(submitter, "run", job, "--json")
		refuses(submitter, "run", job, "--json", "--out", out)
		id := strings.TrimSpace(submitter.must("run", job, "--detach", "--copies", "1"))
		for _, p := range []*process{other, submitter} {
			refuses(p, "job", "wait", id, "--json")
			refuses(p, "job", "result", id)
			refuses(p, "job", "result", id, "--parts", "--out", out)
			checkAPIRefuses(t, p, id)
		}

		describe("types: {k: text}")
		id = strings.TrimSpace(submitter.must("run", job, "--detach"))
		other.must("job", "wait", id)
		if got := other.must("job", "result", id); !slices.Equal(sortedRows(got), sortedRows(c.asText)) {
			t.Errorf("%s: with a type, got %q, want %q", c.verb, got, c.asText)
		}
	}
}

// checkAPIRefuses asks a node for an ambiguous result over HTTP, without the command line's own check.
func checkAPIRefuses(t *testing.T, p *process, id string) {
	c, err := localapi.Dial(p.home)
	if err != nil {
		t.Fatal(err)
	}
	job, err := protocol.ParseCID(id)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	_, resultErr := c.Result(t.Context(), job, &text)
	_, partsErr := c.Parts(t.Context(), job)
	_, treeErr := c.Tree().NameResult(t.Context(), job, "/ambiguous.csv", false)
	for _, err := range []error{resultErr, partsErr, treeErr} {
		if !errors.Is(err, api.ErrJobFailed) || !strings.Contains(err.Error(), "the result is not valid") || text.Len() > 0 {
			t.Errorf("on %s: got %q and the error %v", p.name, text.String(), err)
		}
	}
}

func sortedRows(text string) []string { return slices.Sorted(strings.Lines(text)) }
