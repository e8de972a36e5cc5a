package bundle

import (
	"fmt"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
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

// checkArgument refuses an argument that is a credential, unless Base names the same file. The command would
// otherwise run without a file that it names.
func (r *Rules) checkArgument(local string) error {
	info, err := os.Stat(local)
	if err != nil { // sending it reports the error
		return nil
	}
	reason := reasonToWithhold(local, info)
	isSame := func(named string) bool {
		other, err := os.Stat(named)
		return err == nil && os.SameFile(info, other)
	}
	if reason == "" || slices.ContainsFunc(r.Base, isSame) {
		return nil
	}
	err = fmt.Errorf("the argument %s %s, and every member could read it", local, reason)
	return cause.WithHint(err, "leave it out, or send it with --file "+shellword.Quote(local))
}

// baseWithArguments returns Base and Arguments.
func (r *Rules) baseWithArguments() ([]string, error) {
	base := slices.Clone(r.Base)
	for _, local := range r.Arguments {
		if err := r.checkArgument(local); err != nil {
			return nil, err
		}
		if !slices.Contains(base, local) {
			base = append(base, local)
		}
	}
	return base, nil
}

// withheldMatch is a match of a pattern that stays behind.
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
