package pipeline

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

// passVariables gives a job the variables that its script inherits from this process, and adds their notes and
// problems to t.
//
// Slurm's default is to pass all of them. Here, the default is those that the script names, because the
// others may hold credentials under any name.
func passVariables(job *script.Options, t *sbatch.Translation, peers []api.Peer) jobenv.Report {
	t.Export.ProjectAll = job.ProjectAll
	t.Export.InImage = job.InImage
	report := jobenv.Inherit(&job.Spec, t.Script, t.Export, os.Environ())
	if advisesExport(job, report) {
		report.Notes = append(report.Notes, fmt.Sprintf("not sending your other variables (%s); "+
			"if the script's programs read them, add %s", jobenv.ListNames(report.Withheld), exportAll))
	}
	if len(job.Spec.SealedEnv) > 0 && !canSeal(peers, &job.Spec) {
		report.Sealed = nil
		report.LeftOut = report.LeftOut.With(protocol.OmitUnsealed, unseal(&job.Spec, t))
	}
	t.Notes = slices.Concat(t.Notes, report.Sealed, report.Notes)
	t.Problems = append(t.Problems, report.Problems...)
	return report
}

const exportAll = "--export=ALL"

// advisesExport reports whether a note names exportAll. A project lists its variables with all that it leaves out.
func advisesExport(job *script.Options, report jobenv.Report) bool {
	return len(report.Withheld) > 0 && !job.Project
}

// unseal empties a job's sealed variables. Those that an #SBATCH --export line names become public, as they
// were in earlier releases, and the others stay behind. It returns the names of those.
func unseal(spec *api.JobSpec, t *sbatch.Translation) (dropped []string) {
	var public []string
	for _, pair := range spec.SealedEnv {
		name, _, _ := strings.Cut(pair, "=")
		isExported := slices.Contains(t.Export.Items, name) || slices.Contains(t.Export.Items, pair)
		if isExported && t.ExportIsDirective {
			spec.Env = append(slices.Clip(spec.Env), pair)
			public = append(public, name)
		} else {
			dropped = append(dropped, name)
		}
	}
	spec.SealedEnv = nil
	const why = "sealing needs this release on this node and on a worker that suits the job"
	if len(public) > 0 { // the script runs as under Slurm, so --strict accepts it
		t.Notes = append(t.Notes, fmt.Sprintf("warning: every member can read %s, which #SBATCH --export names, because %s; "+
			"update them, or use --secret NAME", strings.Join(public, ", "), why))
	}
	if len(dropped) > 0 {
		t.Problems = append(t.Problems, fmt.Sprintf("the script runs without the variables %s, because %s; "+
			"update them, or use --env NAME or --secret NAME", jobenv.ListNames(dropped), why))
	}
	return dropped
}

// canSeal reports whether a worker that suits a job can open sealed variables. A node of an earlier release
// reports that of none.
func canSeal(peers []api.Peer, spec *api.JobSpec) bool {
	need := spec.Require
	return slices.ContainsFunc(peers, func(p api.Peer) bool {
		n := sbatch.NodeOf(p)
		hasRoom := n.Slots >= need.Cores && n.GPUs*protocol.WholeGPU >= need.MilliGPUs
		hasMemory := n.Memory >= max(need.Memory, spec.Memory)
		fits := n.Suits(need) && hasRoom && hasMemory
		return fits && slices.Contains(p.Capabilities, protocol.LabelSealedEnv)
	})
}
