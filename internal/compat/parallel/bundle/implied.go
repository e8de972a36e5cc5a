package bundle

import (
	"path"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/gitignore"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/protocol"
)

const whyExcluded = project.IgnoreFile + " lists it"

// addImplied adds the directories of Rules.Implied. It must follow all other entries, so that it reports none of
// those as left out.
func (l *listing) addImplied(dirs []string) error {
	for _, dir := range dirs {
		rules, err := rulesIn(dir)
		if err != nil {
			return err
		}
		if rules == nil {
			l.leaveOut(l.name(dir), dir, protocol.OmitExcluded, whyExcluded)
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
		l.leaveOut(name, e.local, protocol.OmitExcluded, whyExcluded)
		return nil
	case base == project.GitDir:
		l.leaveOut(name, e.local, protocol.OmitHistory, "it is the history of a repository")
		return nil
	case e.info.IsDir():
		if e.implied, err = rules.Enter(base); err != nil {
			return err
		}
	}
	return l.addTree(name, e, below)
}
