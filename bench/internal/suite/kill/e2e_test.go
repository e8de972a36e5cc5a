//go:build e2e

package kill

import (
	"bytes"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestSmoke runs small trials on real processes, and cuts a link if namespaces are available.
func TestSmoke(t *testing.T) {
	bin := suitetest.Bin(t)
	t.Run("loopback", func(t *testing.T) {
		smoke(t, bin, []string{"none", "steward0", "none", "stop-submitter", "none"}, "--cases", "steward0,stop-submitter")
	})
	t.Run("namespaces", func(t *testing.T) {
		needs.Time(t, "it starts three more meshes")
		if err := cluster.CheckNamespaces(); err != nil {
			checkNamespaceHint(t)
			return
		}
		smoke(t, bin, []string{"none", "cut-steward0", "none"}, "--net", cluster.InNamespaces, "--cases", "cut-steward0", "--away", "3s")
		left, err := cluster.Leftovers()
		if err != nil || len(left) > 0 {
			t.Errorf("namespaces are left behind: %v, %v", left, err)
		}
	})
}

// checkNamespaceHint checks the error on a machine that cannot create namespaces.
func checkNamespaceHint(t *testing.T) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	status := newSuite().Run(t.Context(), []string{"--net", cluster.InNamespaces}, &stdout, &stderr)
	if said := stderr.String(); status != 2 || !strings.Contains(said, "omit") && !strings.Contains(said, "install") {
		t.Errorf("status %d, stderr %q", status, said)
	}
}

// smoke runs small trials and checks that the expected cases ran and succeeded.
func smoke(t *testing.T, bin string, cases []string, more ...string) {
	t.Helper()
	got := suitetest.JSON[report](t, newSuite(), "--nodes 5 --tasks 60 --limit 60s "+strings.Join(more, " ")+bin)
	if len(got.Results) != len(cases) {
		t.Fatalf("%d trials, want %d", len(got.Results), len(cases))
	}
	for i, name := range cases {
		r := got.Results[i]
		if r.Case != name || r.Outcome != outcomeRight || r.Lost != 0 || r.Problem != "" {
			t.Errorf("%s: %s", name, r.Outcome+" "+r.Problem)
		}
		if hits := len(r.Victims); (name == baselineCase) != (hits == 0) || hits > 1 {
			t.Errorf("%s: victims %v", name, r.Victims)
		}
		if r.Free <= 0 {
			t.Errorf("%s has no baseline", name)
		}
	}
}
