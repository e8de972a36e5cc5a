package pipeline

import (
	"fmt"
	"os"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/slurm"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

// passVariables gives a job the variables that its script inherits from this process, and adds their notes and
// problems to t.
//
// Slurm's default is to pass all of them. Here, the default is those that the script names, because the
// others may hold credentials under any name.
func passVariables(job *script.Options, t *slurm.Translation) jobenv.Report {
	if job.ProjectAll {
		t.Export.ProjectAll = true
	}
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

// Plain describes the variables of a job that is neither a Slurm script nor a project of submit.
type Plain struct {
	Code    string // its script, or its commands and their functions
	All     bool   // the user has asked for all variables
	InImage bool
}

// PassPlainVariables seals the variables of this process that a job's code names, or all of them, except for credentials.
func PassPlainVariables(spec *api.JobSpec, job Plain) jobenv.Report {
	export := jobenv.Export{Plain: true, ProjectAll: job.All, InImage: job.InImage}
	report := jobenv.Inherit(spec, job.Code, export, os.Environ())
	if job.All {
		report.Notes = append(report.Notes, credentialNotes(report.LeftOut)...)
	}
	return report
}

// credentialNotes names the credentials among the variables that a job leaves out.
func credentialNotes(left protocol.LeftOut) (notes []string) {
	for _, group := range left {
		if group.Kind == protocol.OmitCredentialVariables {
			notes = append(notes, "not sending the variables that look like credentials ("+jobenv.ListNames(group.Names)+
				"); pass one with --secret NAME")
		}
	}
	return notes
}
