package submit

import (
	"errors"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestOnlyPlainScriptsArePreemptible(t *testing.T) {
	script := api.JobSpec{Policy: protocol.Policy{Script: true, Preemptible: true}}
	if err := checkKind(&script); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*api.JobSpec){
		"data job": func(s *api.JobSpec) { s.Policy.Script = false },
		"once":     func(s *api.JobSpec) { s.Policy.Once = true },
		"shell":    func(s *api.JobSpec) { s.Access.Shell = true },
		"ranks":    func(s *api.JobSpec) { s.Ranks.Nodes = 2 },
		"service":  func(s *api.JobSpec) { s.Service.Max = 1 },
	} {
		spec := script
		change(&spec)
		if err := checkKind(&spec); !errors.Is(err, api.ErrInput) {
			t.Errorf("%s: the error is %v, want a refusal", name, err)
		}
	}
}
