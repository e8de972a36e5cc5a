//go:build e2e

package main_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// shopFile is a diamond: two sources are joined, and three branches sort, rank and count the rows.
const shopFile = `# what customers ordered in all, the best first
name: shop
split: 4KiB
stages:
  - name: customers
    in:
      paths: customers.csv
      format: {csv: {header: true, columns: [id, name]}}
  - name: orders
    in: "orders-*.tsv"
    sum: {partitions: 3}
  - name: joined
    from: [orders, customers]
    join: {how: left, absent: "?", partitions: 4}
  - name: ranked
    from: joined
    sort: {by: "-k2,2nr -k1,1", separator: "\t", partitions: 3}
  - name: best
    from: joined
    top: {n: 5, by: "-k2,2nr -k1,1", separator: "\t"}
  - name: how many
    from: joined
    count:
  - name: all
    from: [best, how-many, ranked]
    union:
`

// TestJobFile runs a job file on two nodes, and compares the result with a reference.
func TestJobFile(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	m.meets(a, b)
	dir := filepath.Join(m.dir, "shop")
	want := writeShop(t, dir)
	file := filepath.Join(dir, "job.yaml")

	writeText(t, file, shopFile)
	out, errout, status := b.run("run", file)
	if status != 2 || out != "" || !strings.Contains(errout, file+":21:11: invalid stage name \"how many\"") ||
		!strings.Contains(errout, file+":25:18: there is no stage \"how-many\"") {
		t.Errorf("a bad file: status %d, output %q, error %q", status, out, errout)
	}
	writeText(t, file, strings.Replace(shopFile, "how many", "how-many", 1))
	planOfShop(t, b, file)
	if got := b.must("run", file); got != want {
		t.Errorf("the result differs from the reference: %s", firstDifference(got, want))
	}
	parts := filepath.Join(m.dir, "parts") + "/"
	b.must("run", file, "--out", parts, "--name", "again", "--split", "1MiB")
	if got := readParts(t, parts); got != want {
		t.Errorf("the parts differ from the reference: %s", firstDifference(got, want))
	}
	for _, p := range []*process{a, b} {
		p.interrupt()
	}
}

// planOfShop checks the output of --dry-run, and that it submits no job.
func planOfShop(t *testing.T, p *process, file string) {
	text := p.must("run", file, "--dry-run")
	for _, part := range []string{
		"job shop: ", "STAGE", `csv columns=["id" "name"] header`, "ranked-splitters", "4 partitions by key", "INPUT", "orders-1.tsv", "NODE", "3 of 3",
	} {
		if !strings.Contains(text, part) {
			t.Errorf("the plan lacks %q:\n%s", part, text)
		}
	}
	var plan struct {
		Tasks  int   `json:"tasks"`
		Bytes  int64 `json:"bytes"`
		Stages []struct {
			Name  string `json:"name"`
			Tasks int    `json:"tasks"`
		} `json:"stages"`
		Held []struct {
			Node  string `json:"node"`
			Bytes int64  `json:"bytes"`
		} `json:"held"`
	}
	p.json(&plan, "run", file, "--dry-run")
	if plan.Tasks < 20 || len(plan.Held) != 1 || plan.Held[0].Node != p.id() || plan.Held[0].Bytes < 1 {
		t.Errorf("the plan is %+v", plan)
	}
	if dot := p.must("run", file, "--dry-run", "--graph"); !strings.HasPrefix(dot, "digraph \"shop\" {\n") || !strings.Contains(dot, "[label=\"shuffle 4\"]") {
		t.Errorf("the graph is %s", dot)
	}
	if out := p.must("job", "ls"); strings.Contains(out, "shop") {
		t.Errorf("a job that was only planned is there:\n%s", out)
	}
}

// writeShop writes the inputs and returns the expected result.
func writeShop(t *testing.T, dir string) string {
	t.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(corpusSeed, 7))
	var csv strings.Builder
	csv.WriteString("city,id,name\n")
	known := map[string]string{}
	for i := range 150 {
		id := fmt.Sprintf("c%03d", i)
		known[id] = fmt.Sprintf("name, \xff%d", i)
		fmt.Fprintf(&csv, "\"a, b\",%s,\"%s\"\n", id, known[id])
	}
	writeText(t, filepath.Join(dir, "customers.csv"), csv.String())
	sums := map[string]int{}
	for part := range 2 {
		var orders strings.Builder
		for range 2000 {
			id, n := fmt.Sprintf("c%03d", rng.IntN(200)), rng.IntN(90)
			sums[id] += n
			fmt.Fprintf(&orders, "%s\t%d\n", id, n)
		}
		writeText(t, filepath.Join(dir, fmt.Sprintf("orders-%d.tsv", part)), orders.String())
	}
	var ids, rows []string
	for id := range sums {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	slices.SortStableFunc(ids, func(a, b string) int { return sums[b] - sums[a] })
	for _, id := range ids {
		name := known[id]
		if name == "" {
			name = "?"
		}
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s\n", id, sums[id], name))
	}
	return strings.Join(rows[:5], "") + fmt.Sprintln(len(rows)) + strings.Join(rows, "")
}

func writeText(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// readParts returns the concatenated parts of a result.
func readParts(t *testing.T, dir string) string {
	t.Helper()
	parts, err := filepath.Glob(filepath.Join(dir, "part-*"))
	if err != nil || len(parts) < 2 {
		t.Fatalf("%d parts in %s: %v", len(parts), dir, err)
	}
	var all strings.Builder
	for _, part := range parts {
		text, err := os.ReadFile(part)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}
