package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/protocol"
)

// A job's submitter chooses the names of its omissions, so the caller must escape the strings of this file.

// maxNamedOmissions bounds the names of one kind in a message. Ordinary variables have no such bound, because a
// program that lacks one usually goes on with a default.
const maxNamedOmissions = 8

// omissionKinds has the label of each kind, and the start of the flag that sends one of its names, if there is one.
// Credentials have none, because every member could then read them.
var omissionKinds = map[protocol.OmissionKind]struct{ label, flag string }{
	protocol.OmitIgnored:             {"ignored by Git", "--file "},
	protocol.OmitHistory:             {"Git's history", "--file "},
	protocol.OmitExcluded:            {"in .meshnodeignore", "--file "},
	protocol.OmitCredentials:         {"may hold credentials", ""},
	protocol.OmitOwnerOnly:           {"readable only by the owner", "--file "},
	protocol.OmitNode:                {"a node's directory", ""},
	protocol.OmitEnvironment:         {"an environment; see --python-env", ""},
	protocol.OmitOutside:             {"outside the project", "--file "},
	protocol.OmitRepository:          {"the top of the repository; git works only if you submit from there", ""},
	protocol.OmitGitSettings:         {"Git's settings, or the logins in them", ""},
	protocol.OmitHome:                {"in the home", "--file ~/"},
	protocol.OmitVariables:           {"variables", "--env "},
	protocol.OmitSearchPaths:         {"search paths", "--env "},
	protocol.OmitUnsealed:            {"variables that could not be sealed; see --env and --secret", ""},
	protocol.OmitCredentialVariables: {"variables that may hold credentials", ""},
}

// OmissionLabel says in a few words why something was left out.
func OmissionLabel(kind protocol.OmissionKind) string {
	return cmp.Or(omissionKinds[kind].label, string(kind))
}

func shownNames(o protocol.Omission) []string {
	if o.Kind == protocol.OmitVariables {
		return o.Names
	}
	return o.Names[:min(len(o.Names), maxNamedOmissions)]
}

// ListLeftOut names what was left out, and why.
func ListLeftOut(left protocol.LeftOut) string {
	var groups []string
	for _, o := range left {
		names := shownNames(o)
		if more := len(o.Names) + o.More - len(names); more > 0 {
			names = append(slices.Clip(names), fmt.Sprintf("and %d more", more))
		}
		groups = append(groups, strings.Join(names, ", ")+" ("+OmissionLabel(o.Kind)+")")
	}
	return strings.Join(groups, "; ")
}

// AllSendsMore reports whether --project=all would send some of the omitted files or variables.
func AllSendsMore(left protocol.LeftOut) bool {
	return slices.ContainsFunc(left, func(o protocol.Omission) bool {
		return o.Kind == protocol.OmitIgnored || o.Kind == protocol.OmitHistory || o.Kind == protocol.OmitVariables
	})
}

// ReportLeftOut returns the lines that end the report of a failed job: what it was not given, any flags that
// send that, and last how to pass credentials.
func ReportLeftOut(left protocol.LeftOut) []string {
	if len(left) == 0 {
		return nil
	}
	var flags, remedies []string
	for _, o := range left {
		for _, name := range o.Names[:min(len(o.Names), maxNamedOmissions)] {
			if flag := omissionKinds[o.Kind].flag; flag != "" {
				flags = append(flags, flag+shellword.Quote(name))
			}
		}
	}
	if AllSendsMore(left) {
		remedies = append(remedies, "use --project=all")
	}
	if len(flags) > 0 {
		remedies = append(remedies, "choose from: "+strings.Join(flags, " "))
	}

	lines := []string{"the job was sent without: " + ListLeftOut(left)}
	if len(remedies) > 0 {
		lines = append(lines, "every member can read the files that you send; if the job needs more, "+
			strings.Join(remedies, ", or "))
	}
	if slices.ContainsFunc(left, isCredentials) {
		lines = append(lines, "if the job needs a credential, run meshnode secret set NAME, and add --secret NAME")
	}
	return lines
}

func isCredentials(o protocol.Omission) bool {
	return o.Kind == protocol.OmitCredentials || o.Kind == protocol.OmitCredentialVariables
}

// NeedsLeftOut reports whether a job has a failure that its omissions may explain. Neither a list of jobs nor an
// explanation has those, so the caller must ask for the job's status.
func NeedsLeftOut(j api.JobStatus) bool {
	return j.Commands && (HasFailures(j) || j.State == protocol.StateFailed)
}

// LeftOutOfFailed returns a job's omissions if they may explain a failure. A cancellation needs no explanation.
func LeftOutOfFailed(st api.JobStatus) protocol.LeftOut {
	if st.State == protocol.StateCancelled && st.CommandsFailed == 0 {
		return nil
	}
	return st.LeftOut
}
