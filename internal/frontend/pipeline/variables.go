package pipeline

import (
	"fmt"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/compat/slurm"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

// passVariables gives a job the variables that its script inherits from this process, and adds their notes and
// problems to t.
//
// Slurm's default is to pass all of them. Here, the default is those that the script names, because the
// others may hold credentials under any name. The node refuses the job if no worker could decrypt the sealed ones.
func passVariables(job *script.Options, t *slurm.Translation) jobenv.Report {
	t.Export.ProjectAll = job.ProjectAll
	t.Export.InImage = job.InImage
	report := jobenv.Inherit(&job.Spec, t.Script, t.Export, os.Environ())
	if advisesExport(job, report) {
		report.Notes = append(report.Notes, fmt.Sprintf("not sending your other variables (%s); "+
			"if the script's programs read them, add %s", jobenv.ListNames(report.Withheld), exportAll))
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
