package bundle

import (
	"path"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/gitignore"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/protocol"
)

// addImplied adds the directories of Rules.Implied. It must follow all other entries, so that it reports none of
// those as left out.
func (l *listing) addImplied(dirs []string) error {
	for _, dir := range dirs {
		rules, err := rulesIn(dir)
		if err != nil {
			return err
		}
		if rules == nil {
			l.leaveOut(l.name(dir), dir, protocol.OmitExcluded)
			continue
		}
		if err := l.add(Path{dir, dir}, rules); err != nil {
			return err
		}
	}
	return nil
}

// rulesIn returns the rules of project.IgnoreFile for the entries of a directory below the working directory.
// It returns nil if they exclude the directory itself.
func rulesIn(dir string) (*gitignore.Rules, error) {
	rules, err := gitignore.OpenNamed(".", project.IgnoreFile)
	if err != nil {
		return nil, err
	}
	for name := range strings.SplitSeq(dir, "/") {
		if rules.Ignores(name, true) {
			return nil, nil
		}
		if rules, err = rules.Enter(name); err != nil {
			return nil, err
		}
	}
	return rules, nil
}

// addChild is like addTree for an entry of a directory. Rules are that directory's entry.implied.
func (l *listing) addChild(name string, e entry, below string, rules *gitignore.Rules) (err error) {
	switch base := path.Base(name); {
	case rules == nil:
	case rules.Ignores(base, e.info.IsDir()):
		l.leaveOut(name, e.local, protocol.OmitExcluded)
		return nil
	case project.MayHoldCredentials(e.local):
		l.leaveOut(name, e.local, protocol.OmitCredentials)
		return nil
	case e.info.IsDir():
		if e.implied, err = rules.Enter(base); err != nil {
			return err
		}
	}
	return l.addTree(name, e, below)
}

// leaveOut reports an entry that an implied directory is sent without, unless it is sent for another reason.
func (l *listing) leaveOut(name, local string, reason protocol.OmissionKind) {
	switch _, isSent := l.entries[name]; {
	case isSent:
	case l.project != nil:
		l.project.reasons[project.FromDir(l.project.Dir, local)] = reason
	case reason == protocol.OmitExcluded:
		l.warn(local, "is not sent, because "+project.IgnoreFile+" lists it; --file sends it")
	default:
		l.warn(local, "is not sent, because it may hold credentials; --file sends it")
	}
}
