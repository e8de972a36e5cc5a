package submit

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

func TestHiddenBelow(t *testing.T) {
	for _, c := range []struct {
		pattern, file string
		want          bool
	}{
		{"/out", "/out/part-0", false},
		{"/out", "/out/_SUCCESS", true},
		{"/out/*", "/out/.part-0.crc", true},
		{"/out", "/out/_logs/history", true},
		{"/_staging", "/_staging/part-0", false},
		{"/out/_*", "/out/_SUCCESS", false},
	} {
		if got := hiddenBelow(c.pattern, c.file); got != c.want {
			t.Errorf("hiddenBelow(%q, %q) = %v", c.pattern, c.file, got)
		}
	}
}

func TestPortableSplitsIgnoreSlots(t *testing.T) {
	job := &api.JobSpec{}
	if s := (&api.StageSpec{PortableSplits: true}); CutOf(job, s, 1) != CutOf(job, s, 4) {
		t.Errorf("the cuts differ: %+v and %+v", CutOf(job, s, 1), CutOf(job, s, 4))
	}
	if s := (&api.StageSpec{}); CutOf(job, s, 1) == CutOf(job, s, 4) {
		t.Error("the default cut ignores the number of slots")
	}
}

func TestMissingInputSuggestsTree(t *testing.T) {
	name := filepath.Join(t.TempDir(), "sales")
	_, err := new(builder).input(t.Context(), name)
	if !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), "mesh:/PATH") {
		t.Errorf("got %v, want an input error that names %s and suggests mesh:/PATH", err, name)
	}
}

func TestSplitsAreGatheredForTheNodesWithTheFunction(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		var s *Service
		has := protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Func}, Funcs: []string{"f@1"}, Cores: 1, Memory: 1 << 30}
		clustertest.New(t, clustertest.Config{Members: 1, Capabilities: has, Setup: func(m *clustertest.Member) {
			s = &Service{Cluster: m.Cluster}
		}})
		b := &builder{Service: s, spec: &api.JobSpec{}, programs: map[string]*protocol.Program{}}

		for name, capable := range map[string]bool{"f": true, "f@1": true, "f@2": false} {
			needs, err := b.needsOf(t.Context(), &api.StageSpec{Steps: []api.ProgramSpec{{Kind: protocol.Func, Func: name}}})
			if err != nil {
				t.Fatal(err)
			}
			if lacks := s.Cluster.Nodes()[0].Can(needs); (lacks == "") != capable {
				t.Errorf("for %s, a node with f@1 lacks %q", name, lacks)
			}
		}
	})
}
