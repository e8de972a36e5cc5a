package notice

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// maxNamedOmissions bounds the names of one kind in a message. Ordinary variables have no such bound, because a
// program that lacks one usually goes on with a default.
const maxNamedOmissions = 8

// omissionKinds has the label of each kind, and the start of the flag that sends one of its names, if there is one.
var omissionKinds = map[protocol.OmissionKind]struct{ label, flag string }{
	protocol.OmitIgnored:             {"ignored by Git", "--file "},
	protocol.OmitExcluded:            {"in .meshnodeignore", "--file "},
	protocol.OmitCredentials:         {"may hold credentials", "--file "},
	protocol.OmitOwnerOnly:           {"readable only by the owner", "--file "},
	protocol.OmitNode:                {"a node's directory", ""},
	protocol.OmitEnvironment:         {"an environment; see --python-env", ""},
	protocol.OmitOutside:             {"outside the project", "--file "},
	protocol.OmitRepository:          {"the top of the repository; git works only if you submit from there", ""},
	protocol.OmitGitSettings:         {"Git's settings, or the logins in them", ""},
	protocol.OmitHome:                {"in the home", "--file ~/"},
	protocol.OmitVariables:           {"variables", ""},
	protocol.OmitSearchPaths:         {"search paths", "--env "},
	protocol.OmitUnsealed:            {"variables that could not be sealed; see --env and --secret", ""},
	protocol.OmitCredentialVariables: {"variables that may hold credentials", "--secret "},
}

// omissionLabel says in a few words why something was left out.
func omissionLabel(kind protocol.OmissionKind) string {
	return cmp.Or(omissionKinds[kind].label, render.Printable(string(kind)))
}

func shownNames(o protocol.Omission) []string {
	if o.Kind == protocol.OmitVariables {
		return o.Names
	}
	return o.Names[:min(len(o.Names), maxNamedOmissions)]
}

// listLeftOut names what was left out, and why, on one line.
func listLeftOut(left protocol.LeftOut) string {
	groups := render.Map(left, func(o protocol.Omission) string {
		return render.List(shownNames(o), len(o.Names)+o.More) + " (" + omissionLabel(o.Kind) + ")"
	})
	return render.Printable(strings.Join(groups, "; "))
}

// allSendsMore reports whether --project=all would send some of the omitted files or variables.
func allSendsMore(left protocol.LeftOut) bool {
	return slices.ContainsFunc(left, func(o protocol.Omission) bool {
		return o.Kind == protocol.OmitIgnored || o.Kind == protocol.OmitVariables
	})
}

// PrintLeftOut ends the report of a failed job with what it was not given, and with the flags that send that.
func PrintLeftOut(w io.Writer, left protocol.LeftOut) {
	if len(left) == 0 {
		return
	}
	fmt.Fprintln(w, "meshnode: the job was sent without: "+listLeftOut(left))

	var flags, remedies []string
	for _, o := range left {
		for _, name := range shownNames(o) {
			if flag := omissionKinds[o.Kind].flag; flag != "" {
				flags = append(flags, flag+render.ShellQuote(name))
			}
		}
	}
	if allSendsMore(left) {
		remedies = append(remedies, "use --project=all")
	}
	if len(flags) > 0 {
		remedies = append(remedies, "choose from: "+strings.Join(flags, " "))
	}
	if len(remedies) > 0 {
		fmt.Fprintln(w, "hint: every member can read the files that you send; if the job needs more, "+
			render.Printable(strings.Join(remedies, ", or ")))
	}
}

// LeftOutOfFailed returns a job's omissions if they may explain a failure. A cancellation needs no explanation.
func LeftOutOfFailed(st api.JobStatus) protocol.LeftOut {
	if st.State == protocol.StateCancelled && st.CommandsFailed == 0 {
		return nil
	}
	return st.LeftOut
}
