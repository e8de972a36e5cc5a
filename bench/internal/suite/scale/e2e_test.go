//go:build e2e

package scale

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// save writes the --json of a run of the case pool, and returns its path.
func save(t *testing.T, system string, nodes int, share float64, times ...float64) string {
	t.Helper()
	var d document
	for _, seconds := range times {
		r := result{row: row{"pool", system, nodes}, Share: share, Seconds: seconds, NodeCPU: make([]float64, nodes)}
		d.Results = append(d.Results, r)
	}
	path := filepath.Join(t.TempDir(), "results.json")
	text, err := json.Marshal(d)
	if err := errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSavedRunsAreCombined(t *testing.T) {
	files := []string{save(t, meshName, 8, 0.1, 20), save(t, "Ray", 8, 0.1, 10), save(t, meshName, 1, 0.1, 90, 500, 100)}
	path := filepath.Join(t.TempDir(), "chart.svg")
	got := suitetest.JSON[document](t, newSuite(), "--chart "+path+" --from "+strings.Join(files, ","))
	missed := []string{"pool: meshnode on 8: Speed-up: 5, at least 6.5", "pool: Ray on 8: Ratio: 2, at most 1"}
	if len(got.Results) != 5 || !slices.Equal(got.Missed, missed) {
		t.Errorf("got %d results and %q, want 5 and %q", len(got.Results), got.Missed, missed)
	}

	var image struct {
		Texts []string `xml:"text"`
	}
	svg, err := os.ReadFile(path)
	if err := errors.Join(err, xml.Unmarshal(svg, &image)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"5.0× (4.5–5.0) Python pool", "emulated on one computer, each with 0.1 of a core"} {
		if !strings.Contains(strings.Join(image.Texts, " "), want) {
			t.Errorf("the chart lacks %q: %q", want, image.Texts)
		}
	}
	suitetest.Usage(t, newSuite(), "--chart "+path+" --from "+files[0], 1, "on one node and on more")
}

func TestUsageErrors(t *testing.T) {
	unequal := save(t, meshName, 1, 0.1, 1) + "," + save(t, meshName, 2, 0.2, 1)
	for _, c := range []struct{ flags, want string }{
		{"--nodes 1,x", "--nodes must list"},
		{"--nodes=", "must not be empty"},
		{"--share 0.001", "--share must be"},
		{"--scale 0", "--scale must be"},
		{"--nodes 2,4 --chart x.svg", "--chart needs"},
		{"--from " + unequal, "another --scale or --share"},
		{"--from " + save(t, meshName, 0, 0.1, 1), "not one of this suite"},
	} {
		suitetest.Usage(t, newSuite(), c.flags, 2, c.want)
	}
}

func TestMachinesAreMeteredAndRemoved(t *testing.T) {
	if err := cluster.CheckMachines(); err != nil {
		needs.NotRun(t, "%v", err)
	}
	t.Chdir("../../../..")
	r := suitetest.JSON[document](t, newSuite(), "--cases sort-tree --nodes 2 --share 0.3 --scale 0.001"+suitetest.Bin(t)).Results[0]
	if slices.Min(r.NodeCPU) <= 0 || r.ClientCPU <= 0 {
		t.Errorf("a machine used no CPU time: %+v", r)
	}
	if r.Sent < r.InputBytes*9/10 {
		t.Errorf("the second copy of the result was not counted: %+v", r)
	}
	if left, err := cluster.Leftovers(); err != nil || len(left) > 0 {
		t.Errorf("namespaces are left behind: %v, %v", left, err)
	}
}
