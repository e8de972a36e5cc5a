package batch

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/protocol"
)

// passVariables gives a job the variables that its script inherits from this process, and adds a report to t.
//
// Slurm's default is to pass all of them. Here, the default is those that the script names, because the
// others may hold credentials under any name.
func passVariables(s *Submission, t *sbatch.Translation, peers []api.Peer) {
	report := jobenv.Inherit(&s.Spec, t.Script, t.Export, os.Environ())
	if len(report.Withheld) > 0 && t.IsSlurm {
		report.Notes = append(report.Notes, fmt.Sprintf("not sending your other variables (%s); "+
			"if the script's programs read them, add --export=ALL", jobenv.ListNames(report.Withheld)))
	}
	if old := oldWorkers(peers, s.Spec.Require); len(old) > 0 && len(s.Spec.SealedEnv) > 0 {
		var names []string
		for _, pair := range s.Spec.SealedEnv {
			name, _, _ := strings.Cut(pair, "=")
			names = append(names, name)
		}
		s.Spec.SealedEnv = nil
		report.Sealed = nil
		report.Problems = append(report.Problems, fmt.Sprintf("the script runs without the variables %s, which must be sealed, because "+
			"this node or all of its workers (%s) run an earlier release; update them, or use --env NAME or --secret NAME",
			jobenv.ListNames(names), jobenv.ListNames(old)))
	}
	t.Notes = slices.Concat(t.Notes, report.Sealed, report.Notes)
	t.Problems = append(t.Problems, report.Problems...)
}

// oldWorkers returns the names of the workers that could run a job, unless one of them can open sealed
// variables. If this node runs an earlier release, it reports that of none.
func oldWorkers(peers []api.Peer, need protocol.Require) (names []string) {
	for _, p := range peers {
		n := nodeOf(p)
		hasRoom := n.Slots >= need.Cores && n.GPUs*protocol.WholeGPU >= need.MilliGPUs
		if !n.Suits(need) || !hasRoom {
			continue
		}
		if slices.Contains(p.Capabilities, protocol.LabelSealedEnv) {
			return nil
		}
		names = append(names, p.Name)
	}
	return names
}
