//go:build e2e

package assign

import (
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func TestMain(m *testing.M) {
	program().Serve()
	m.Run()
}

// TestSmoke runs a small version of every case. Cases that share a mesh run together. The meshes
// take turns: under the race detector, two would starve each other until members seem dead.
func TestSmoke(t *testing.T) {
	byShape := map[shape][]string{}
	for _, e := range experiments() {
		byShape[e.mesh] = append(byShape[e.mesh], e.name)
	}
	for _, cases := range byShape {
		t.Run(cases[0], func(t *testing.T) { smoke(t, cases) })
	}
}

func smoke(t *testing.T, cases []string) {
	got := suitetest.JSON[report](t, newSuite(), "--thin 40 --scale 0.2 --limit 60s --cases "+strings.Join(cases, ","))
	if len(got.Results) != len(cases) {
		t.Fatalf("%d trials, want %d", len(got.Results), len(cases))
	}
	for _, r := range got.Results {
		if !r.Right || r.Makespan < r.Bound || r.Waited < r.Makespan || r.Most == 0 || len(r.Messages) == 0 {
			t.Errorf("%s: %+v", r.Case, r)
		}
	}
}

// TestBinary runs a no-op case on processes of a meshnode binary.
func TestBinary(t *testing.T) {
	if os.Getenv("MESHNODE_BIN") == "" {
		needs.Time(t, "it builds meshnode unless MESHNODE_BIN is set")
	}
	got := suitetest.JSON[report](t, newSuite(), "--cases few --thin 40"+suitetest.Bin(t))
	if r := got.Results[0]; !r.Right || r.Makespan <= 0 || r.Most < r.Tasks/3 {
		t.Errorf("%+v", r)
	}
}
