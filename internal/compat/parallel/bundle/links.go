package bundle

import (
	"os"
	"path"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/frontend/gitignore"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// A link that leads into the project is never replaced by a copy of what the project leaves out. Where the
// command can have links, it is not replaced at all.

// linkTarget returns the name in the project that a local link leads to. P may be nil.
func (p *projectFiles) linkTarget(local string) (name string, inside bool) {
	if p == nil {
		return "", false
	}
	target, err := os.Readlink(local)
	if err != nil {
		return "", false
	}
	dir, _ := filepath.Split(local)
	return p.Locate(project.Physical(dir+"."), target)
}

// linkTo returns the target of a link of the given name that leads to an entry of the project.
func (l *listing) linkTo(name, inProject string) string {
	target, _ := filepath.Rel(path.Dir(name), l.name(inProject)) // neither leaves the task's directory
	return target
}

// addTarget adds the entry of the project that a named path leads to through links, since the project may have
// left it out. If the path is to remain a link, addTarget returns the target of that.
func (l *listing) addTarget(p Path, info os.FileInfo, implied *gitignore.Rules) (link string, err error) {
	if l.project == nil {
		return "", nil
	}
	if same, err := os.Stat(p.Remote); err != nil || !os.SameFile(same, info) { // it is sent under another name
		return "", nil
	}
	target, isLink := l.project.linkTarget(p.Remote)
	if isLink && l.links {
		link = l.linkTo(l.name(p.Remote), target)
	}
	inside := isLink
	if !isLink {
		target, inside = l.project.Locate(l.project.Dir, p.Remote)
	}
	if !inside || target == path.Clean(p.Remote) {
		return link, nil
	}
	return link, l.add(Path{target, target}, implied)
}

// followLink decides how a link to an existing file is sent, whose name in the listing is given. It is in the
// directory below. It sets e.link if it remains a link, and returns false if it must not be sent.
func (l *listing) followLink(name string, e *entry, below string) bool {
	target, intoProject := l.project.linkTarget(e.local)
	switch {
	case intoProject && l.links:
		e.link = l.linkTo(name, target)
	case intoProject && l.project.Omission(target) != "":
		l.warn(e.local, "is a link to "+target+", which is left out")
		return false
	case intoProject && e.inProject && e.info.Mode().IsRegular():
		l.warn(e.local, "is sent as a copy of "+target+", because links cannot be sent with --onall")
	case l.links:
		e.link = innerLink(e.local, below)
	}
	return true
}

// innerLink returns the direct path from a link in the directory below to what it leads to, if that is sent
// with it, and otherwise "".
func innerLink(local, below string) string {
	dir, _ := filepath.Split(local)
	target, err := filepath.Rel(project.Physical(dir), project.Physical(local))
	if err != nil || !filepath.IsLocal(path.Join(below, target)) {
		return ""
	}
	return target
}
