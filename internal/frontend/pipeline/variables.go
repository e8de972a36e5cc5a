package pipeline

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/internal/job/candidate"
	"github.com/meshnode/meshnode/protocol"
)

// passVariables gives a job the variables that its script inherits from this process, and adds their notes and
// problems to t.
//
// Slurm's default is to pass all of them. Here, the default is those that the script names, because the
// others may hold credentials under any name.
func passVariables(job *script.Options, t *sbatch.Translation, peers []api.Peer) (jobenv.Report, error) {
	t.Export.ProjectAll = job.ProjectAll
	t.Export.InImage = job.InImage
	report := jobenv.Inherit(&job.Spec, t.Script, t.Export, os.Environ())
	if advisesExport(job, report) {
		report.Notes = append(report.Notes, fmt.Sprintf("not sending your other variables (%s); "+
			"if the script's programs read them, add %s", jobenv.ListNames(report.Withheld), exportAll))
	}
	if len(job.Spec.SealedEnv) > 0 && !canSeal(peers, &job.Spec) {
		dropped, err := dropSealed(&job.Spec, t)
		if err != nil {
			return jobenv.Report{}, err
		}
		report.Sealed = nil
		report.LeftOut = report.LeftOut.With(protocol.OmitUnsealed, dropped)
	}
	t.Notes = slices.Concat(t.Notes, report.Sealed, report.Notes)
	t.Problems = append(t.Problems, report.Problems...)
	return report, nil
}

const exportAll = "--export=ALL"

// advisesExport reports whether a note names exportAll. A project lists its variables with all that it leaves out.
func advisesExport(job *script.Options, report jobenv.Report) bool {
	return len(report.Withheld) > 0 && !job.Project
}

// dropSealed removes a job's sealed variables, which no worker could open, and returns their names. They never
// become public instead. It fails if --export names one of them, which is then a credential that the script needs.
func dropSealed(spec *api.JobSpec, t *sbatch.Translation) (dropped []string, err error) {
	var exported []string
	for _, pair := range spec.SealedEnv {
		name, _, _ := strings.Cut(pair, "=")
		dropped = append(dropped, name)
		if slices.Contains(t.Export.Items, name) || slices.Contains(t.Export.Items, pair) {
			exported = append(exported, name)
		}
	}

	const why = "no online worker that suits the job can open sealed variables"
	const remedy = "start such a worker, or update it and this node"
	if len(exported) > 0 {
		return nil, cause.WithHint(fmt.Errorf("cannot send the credentials that --export names (%s), because %s", strings.Join(exported, ", "), why),
			remedy+", and submit again; or use --secret NAME, or --env NAME if every member may read the value")
	}
	spec.SealedEnv = nil
	t.Problems = append(t.Problems, fmt.Sprintf("the script runs without the variables %s, because %s; "+
		"%s, or use --secret NAME, or --env NAME if every member may read the value", jobenv.ListNames(dropped), why, remedy))
	return dropped, nil
}

// canSeal reports whether a worker that suits a job can open sealed variables. A node of an earlier release
// reports that of none.
func canSeal(peers []api.Peer, spec *api.JobSpec) bool {
	need := spec.Require
	need.Memory = max(need.Memory, spec.Memory)
	need.Labels = append(slices.Clip(need.Labels), protocol.LabelSealedEnv)
	answer := candidate.Answer(candidate.FromPeers(peers), api.CandidateQuery{Require: need})
	return slices.ContainsFunc(answer, func(m api.PeerCandidate) bool { return m.Obstacle.Passes() })
}
