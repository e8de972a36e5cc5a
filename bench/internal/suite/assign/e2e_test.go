//go:build e2e

package assign

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func TestMain(m *testing.M) {
	nodeProgram().Serve()
	m.Run()
}

// TestSmoke runs a small version of every case. Cases that share a mesh run together, and the
// meshes run in parallel because they spend much of their time waiting.
func TestSmoke(t *testing.T) {
	byShape := map[shape][]string{}
	for _, e := range experiments() {
		byShape[e.mesh] = append(byShape[e.mesh], e.name)
	}
	for _, cases := range byShape {
		t.Run(cases[0], func(t *testing.T) {
			t.Parallel()
			smoke(t, cases)
		})
	}
}

func smoke(t *testing.T, cases []string) {
	var stdout, stderr bytes.Buffer
	status := suite.Run(t.Context(), []string{"--cases", strings.Join(cases, ","), "--thin", "40", "--scale", "0.2", "--warmup", "0", "--repeats", "1", "--limit", "60s", "--json"}, &stdout, &stderr)
	t.Log(stderr.String())
	var got report
	if err := json.Unmarshal(stdout.Bytes(), &got); err != nil {
		t.Fatalf("--json prints %q: %v", stdout.String(), err)
	}
	if want := len(cases); status != 0 || len(got.Results) != want {
		t.Fatalf("status %d with %d trials, want 0 with %d", status, len(got.Results), want)
	}
	for _, r := range got.Results {
		if !r.Right || r.Makespan < r.Bound || r.Waited < r.Makespan || r.Most == 0 || r.perTask() <= 0 {
			t.Errorf("%s: %+v", r.Case, r)
		}
	}
}

// TestBinary runs a no-op case on processes of a meshnode binary.
func TestBinary(t *testing.T) {
	bin := os.Getenv("MESHNODE_BIN")
	if bin == "" {
		needs.Time(t, "it builds meshnode unless MESHNODE_BIN is set")
		var err error
		if bin, err = cluster.Build(t.Context(), t.TempDir()); err != nil {
			t.Fatal(err)
		}
	}
	var stdout, stderr bytes.Buffer
	status := suite.Run(t.Context(), []string{"--bin", bin, "--cases", "few", "--thin", "40", "--warmup", "0", "--repeats", "1", "--json"}, &stdout, &stderr)
	var got report
	if err := json.Unmarshal(stdout.Bytes(), &got); err != nil || status != 0 || len(got.Results) != 1 {
		t.Fatalf("status %d, %v\n%s%s", status, err, &stdout, &stderr)
	}
	if r := got.Results[0]; !r.Right || r.Makespan <= 0 || r.Most < r.Tasks/fewNodes {
		t.Errorf("%+v", r)
	}
}
