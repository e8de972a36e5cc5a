package bundle

import (
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/protocol"
)

// A credential is sent only if the user names it. Neither its directory nor a pattern does that. Nor does an argument,
// which the shell may have made from a pattern.

// withholds reports whether an entry that the user has not named stays behind, and tells the user. Name is its name
// in the listing.
func (l *listing) withholds(name string, e entry) bool {
	switch {
	case e.inProject: // the scan has decided
		return false
	case project.InRepository(e.local):
		return !project.IsKnownToGit(e.local)
	case e.link != "": // its target is judged by itself
		return false
	}
	reason := reasonToWithhold(e.local, e.info)
	if reason != "" {
		l.leaveOut(name, e.local, protocol.OmitCredentials, "it "+reason)
	}
	return reason != ""
}

// reasonToWithhold is credfile.Reason, except for a node's key. refuseKey stops at that, because the rest of the
// node's directory is private too.
func reasonToWithhold(local string, info os.FileInfo) string {
	if datadir.IsKey(local) {
		return ""
	}
	return credfile.Reason(local, info)
}

// reasonToWithholdArgument is like reasonToWithhold for an argument. It returns "" if Base names the same file.
func (r *Rules) reasonToWithholdArgument(local string) string {
	info, err := os.Stat(local)
	if err != nil { // sending it reports the error
		return ""
	}
	reason := reasonToWithhold(local, info)
	isSame := func(named string) bool {
		other, err := os.Stat(named)
		return err == nil && os.SameFile(info, other)
	}
	if reason == "" || slices.ContainsFunc(r.Base, isSame) {
		return ""
	}
	return reason
}

// withholdsArgument reports whether a path that comes from a command's arguments stays behind, and records that.
func (r *Rules) withholdsArgument(l *Layout, p Path) bool {
	reason := r.reasonToWithholdArgument(p.Local)
	if reason != "" {
		l.withheld = append(l.withheld, withheldMatch{p, reason})
	}
	return reason != ""
}

// baseWithArguments returns Base and those of Arguments that may be sent. It sets the others aside.
func (r *Rules) baseWithArguments() (base []string, withheld []withheldMatch) {
	base = slices.Clone(r.Base)
	for _, local := range r.Arguments {
		if reason := r.reasonToWithholdArgument(local); reason != "" {
			withheld = append(withheld, withheldMatch{Path{local, local}, reason})
		} else if !slices.Contains(base, local) {
			base = append(base, local)
		}
	}
	return base, withheld
}

// withheldMatch is a match of a pattern, or an argument, that stays behind.
type withheldMatch struct {
	Path
	reason string
}

// reportMatches tells the user about withheld matches. It must follow the entries that the user has named.
func (l *listing) reportMatches(matches []withheldMatch) {
	for _, m := range matches {
		l.leaveOut(l.name(m.Remote), m.Local, protocol.OmitCredentials, "it "+m.reason)
	}
}

// leaveOut reports an entry that is not sent, unless it is sent for another reason. Why follows "because".
func (l *listing) leaveOut(name, local string, kind protocol.OmissionKind, why string) {
	switch _, isSent := l.entries[name]; {
	case isSent, l.isNamed(local):
	case l.project != nil:
		l.project.reasons[project.FromDir(l.project.Dir, local)] = kind
	default:
		l.warn(local, "is not sent, because "+why+"; --file sends it")
	}
}

// checkEnvironment warns about an environment that is sent as a plain directory.
func (l *listing) checkEnvironment(e entry) {
	if !e.inProject && e.info.IsDir() && project.IsEnvironment(e.local) {
		l.warn(e.local, "is an environment that will not work as a plain copy; send it with --project or --python-env instead")
	}
}
