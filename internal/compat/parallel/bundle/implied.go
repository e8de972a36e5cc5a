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
		rules, err := rulesFor(dir, true)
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

// rulesFor returns the rules of project.IgnoreFile that apply in a directory below the working directory, or beside a
// file there. It returns nil if they exclude that path itself.
func rulesFor(local string, isDir bool) (*gitignore.Rules, error) {
	rules, err := gitignore.OpenNamed(".", project.IgnoreFile)
	if err != nil || local == "." {
		return rules, err
	}

	names := strings.Split(local, "/")
	for i, name := range names {
		isFile := i == len(names)-1 && !isDir
		if rules.Ignores(name, !isFile) {
			return nil, nil
		}
		if isFile {
			break
		}
		if rules, err = rules.Enter(name); err != nil {
			return nil, err
		}
	}
	return rules, nil
}

// addChild is like addTree for an entry of a directory. Rules are that directory's entry.implied.
func (l *listing) addChild(name string, e entry, below string, rules *gitignore.Rules) (err error) {
	if rules == nil {
		return l.addTree(name, e, below)
	}

	base := path.Base(name)
	isIgnored := rules.Ignores(base, e.info.IsDir())
	isHistory := base == project.GitDir
	isInNamedDir := l.allowance != nil // the command has only named the directory above
	switch {
	case isInNamedDir && (isIgnored || isHistory):
		return nil
	case isInNamedDir && project.IsEnvironment(e.local):
		return nil
	case isIgnored:
		l.leaveOut(name, e.local, protocol.OmitExcluded, whyExcluded)
		return nil
	case isHistory:
		l.leaveOut(name, e.local, protocol.OmitHistory, "it is the history of a repository")
		return nil
	case e.info.IsDir():
		if e.implied, err = rules.Enter(base); err != nil {
			return err
		}
	}
	return l.addTree(name, e, below)
}
