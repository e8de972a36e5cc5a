package bundle

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/frontend/gitignore"
)

// A link that leads into the project is never replaced by a copy of what the project leaves out. Where the
// command can have links, it is not replaced at all.

// maxLinks bounds the links in one path, as the kernel does.
const maxLinks = 40

// locate follows a path from a directory without links, and returns the name in the project that it leads to.
// It stops at an omitted entry, even if that is a link to somewhere else.
func (p *projectFiles) locate(at, local string) (name string, inside bool) {
	if filepath.IsAbs(local) {
		at = "/"
	}
	todo := strings.Split(local, "/")
	for links := 0; len(todo) > 0 && links <= maxLinks; {
		next := filepath.Join(at, todo[0])
		todo = todo[1:]
		name, _ = filepath.Rel(p.dir, next) // both are absolute
		if p.omitted[name] && !slices.Contains(todo, "..") {
			return path.Join(name, path.Join(todo...)), true
		}
		target, err := os.Readlink(next)
		if err != nil {
			at = next
			continue
		}
		links++
		if filepath.IsAbs(target) {
			at = "/"
		}
		todo = append(strings.Split(target, "/"), todo...)
	}
	return name, !Leaves(name)
}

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
	return p.locate(physicalPath(dir+"."), target)
}

// omission returns the omitted entry that is or contains a name, or "".
func (p *projectFiles) omission(name string) string {
	for ; name != "."; name = path.Dir(name) {
		if p.omitted[name] {
			return name
		}
	}
	return ""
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
		target, inside = l.project.locate(l.project.dir, p.Remote)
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
	case intoProject && l.project.omission(target) != "":
		l.warn(e.local, "is a link to "+target+", which is left out")
		return false
	case intoProject && e.inProject && e.info.Mode().IsRegular():
		l.warn(e.local, "is sent as a copy of "+target+", because links cannot be sent with --onall, or to a worker of an earlier release")
	case l.links:
		e.link = innerLink(e.local, below)
	}
	l.checkLinked(*e)
	return true
}

// checkLinked warns if an entry is a copy of a file of secrets that has another name.
func (l *listing) checkLinked(e entry) {
	isCopy := e.link == "" && e.info.Mode().IsRegular()
	if isCopy && !IsSecretsFile(filepath.Base(e.local)) && IsSecretsFile(filepath.Base(physicalPath(e.local))) {
		l.private(e.local, linkedSecrets)
	}
}

// innerLink returns the direct path from a link in the directory below to what it leads to, if that is sent
// with it, and otherwise "".
func innerLink(local, below string) string {
	dir, _ := filepath.Split(local)
	target, err := filepath.Rel(physicalPath(dir), physicalPath(local))
	if err != nil || !filepath.IsLocal(path.Join(below, target)) {
		return ""
	}
	return target
}

// physicalPath returns the absolute path without links of an existing file.
func physicalPath(local string) string {
	local, _ = filepath.EvalSymlinks(local)
	if here, _ := syscall.Getwd(); !filepath.IsAbs(local) {
		return filepath.Join(here, local)
	}
	return local
}
