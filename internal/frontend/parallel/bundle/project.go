package bundle

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/gitignore"
	"github.com/meshnode/meshnode/internal/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// IgnoreFile lists what a project leaves out in either mode.
	IgnoreFile = ".meshnodeignore"
	// LargeProject is the size above which --project=all needs the user's consent.
	LargeProject = 1 << 30
	// maxNamedOmissions bounds the entries that a message names.
	maxNamedOmissions = 8
)

// projectFiles is the working directory as --project sends it. Names are relative to that directory.
type projectFiles struct {
	dir     string          // has no links
	all     bool            // see Rules.ProjectAll
	omitted map[string]bool // the outermost entries that are not sent
	named   map[string]bool // the outermost entries in or among those that are sent because the user has named them
	files   []string        // the others that are neither directories nor Git's
	entries int
	size    int64
	sizes   map[string]int64 // the parts of size, by the first elements of their names
	unsure  bool             // see gitignore.Rules.MissesTracked

	strictUmask bool // a mode singles out no entry; see hasStrictUmask

	// reasons has the omitted entries that a command may miss, and what was withheld from named directories.
	reasons     map[string]protocol.OmissionKind
	gitSettings map[string]bool // those that were dropped or changed
	hasHistory  bool
}

// scanProject lists the project in dir, which has no links. It leaves out the given local files.
func scanProject(dir string, all bool, without []string) (*projectFiles, error) {
	if HoldsHome(dir) {
		return nil, errors.New("--project would send your whole home directory; run it in the directory of the project")
	}
	if all && isNodeDir(dir) {
		return nil, errors.New("--project=all would send a node's directory; run it in the directory of the project")
	}
	p := &projectFiles{
		dir: dir, all: all, omitted: map[string]bool{}, named: map[string]bool{}, sizes: map[string]int64{},
		reasons: map[string]protocol.OmissionKind{}, gitSettings: map[string]bool{},
	}
	for _, local := range without {
		p.omitted[FromDir(dir, local)] = true
	}
	git, err := gitignore.Open(dir)
	if err != nil {
		return nil, err
	}
	own, err := gitignore.OpenNamed(dir, IgnoreFile)
	if err != nil {
		return nil, err
	}
	p.unsure = git.MissesTracked()
	rules := ignoreRules{git, own}
	p.strictUmask = hasStrictUmask(dir, rules)
	return p, p.scan(".", rules)
}

// LargeError means that a project exceeds LargeProject.
type LargeError struct {
	Size    int64
	Largest string // the entry of the working directory that adds most
}

func (e *LargeError) Error() string {
	return fmt.Sprintf("the project has %s, which is more than %s, and its largest part is %q",
		quantity.FormatBytes(e.Size), quantity.FormatBytes(LargeProject), e.Largest)
}

// CheckSize returns a *LargeError if --project=all would send more than LargeProject from the working directory.
func CheckSize() error {
	p, err := scanProject(physicalPath("."), true, nil)
	if err != nil || p.size <= LargeProject {
		return err
	}
	bySize := func(a, b string) int { return cmp.Compare(p.sizes[a], p.sizes[b]) }
	return &LargeError{Size: p.size, Largest: slices.MaxFunc(slices.Sorted(maps.Keys(p.sizes)), bySize)}
}

// HoldsHome reports whether a directory without links is the user's home or above it. It cannot be a project.
func HoldsHome(dir string) bool {
	home, err := filepath.EvalSymlinks(os.Getenv("HOME"))
	return dir == "/" || err == nil && isBelow(home, dir)
}

// PreviewProject returns a function that reports whether a project in dir, which has no links, would include all
// of a relative path. It returns an error if dir cannot be a project. For all, see Rules.ProjectAll.
func PreviewProject(dir string, all bool) (includes func(name string) bool, err error) {
	p, err := scanProject(dir, all, nil)
	if err != nil {
		return nil, err
	}
	return func(name string) bool {
		local := filepath.Join(dir, name)
		if physical, _ := filepath.EvalSymlinks(local); Leaves(name) || physical != local {
			return false
		}
		for omitted := range p.omitted {
			if isBelow(name, omitted) || isBelow(omitted, name) && path.Base(omitted) != "__pycache__" {
				return false
			}
		}
		return true
	}, nil
}

func isBelow(name, dir string) bool {
	_, below := shellcmd.Below(name, dir)
	return below
}

// ignoreRules apply to the entries of one directory.
type ignoreRules struct {
	git *gitignore.Rules // nil if Git ignores the whole directory
	own *gitignore.Rules // those of IgnoreFile
}

func (r ignoreRules) gitIgnores(d fs.DirEntry) bool {
	return r.git == nil || d.Name() == gitDir || r.git.Ignores(d.Name(), d.IsDir())
}

func (r ignoreRules) enter(d fs.DirEntry) (inner ignoreRules, err error) {
	if inner.own, err = r.own.Enter(d.Name()); err != nil || r.gitIgnores(d) {
		return inner, err
	}
	inner.git, err = r.git.Enter(d.Name())
	return inner, err
}

func (p *projectFiles) scan(below string, rules ignoreRules) error {
	entries, err := os.ReadDir(filepath.Join(p.dir, below))
	if err != nil {
		return err
	}
	for _, d := range entries {
		name := path.Join(below, d.Name())
		info, _ := os.Stat(filepath.Join(p.dir, name)) // the listing reports a link that leads nowhere
		role := gitRoleOf(name)
		isCache := d.Name() == "__pycache__" && rules.gitIgnores(d)
		isBookkeeping := p.omitted[name] || d.Name() == BackupDir
		if isCache || isBookkeeping || role == gitUnknown {
			p.omitted[name] = true
			continue
		}
		if role != notInGit { // a repository with gaps would be corrupt, so no other rule applies
			p.hasHistory = true
		} else if reason := p.reasonToOmit(name, d, info, rules); reason != "" {
			p.omitted[name] = true
			p.reasons[name] = reason
			continue
		}

		if p.entries++; p.entries > fileset.MaxEntries {
			return fmt.Errorf("the project has more than %d files; list those that it does not need in %s", fileset.MaxEntries, IgnoreFile)
		}
		if !d.IsDir() {
			p.addFile(name, info, role)
			continue
		}
		inner, err := rules.enter(d)
		if err == nil {
			err = p.scan(name, inner)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reasonToOmit returns "" for an entry that is sent. Its info describes what a link leads to, and is nil if that is
// missing.
func (p *projectFiles) reasonToOmit(name string, d fs.DirEntry, info fs.FileInfo, rules ignoreRules) protocol.OmissionKind {
	local, isIgnored := filepath.Join(p.dir, name), rules.gitIgnores(d)
	switch {
	case rules.own.Ignores(d.Name(), d.IsDir()):
		return protocol.OmitExcluded
	case d.Name() == gitDir && !p.all:
		return protocol.OmitHistory
	case info == nil, d.Name() == gitDir:
	case privateKindOf(local, info) == environment:
		return protocol.OmitEnvironment
	case !info.IsDir() && IsSecretsFile(d.Name()):
		return protocol.OmitCredentials
	case !isIgnored && !p.all:
	case info.IsDir() && isNodeDir(local):
		return protocol.OmitNode
	case isEvidentCredential(local, info), p.all && IsCredential(local, info):
		return protocol.OmitCredentials
	case isIgnored && isOwnerOnly(info) && !p.strictUmask:
		return protocol.OmitOwnerOnly
	}
	if isIgnored && !p.all {
		return protocol.OmitIgnored
	}
	return ""
}

// addFile counts an entry, whose info is as for reasonToOmit.
func (p *projectFiles) addFile(name string, info fs.FileInfo, role gitRole) {
	if info == nil || !info.Mode().IsRegular() {
		return
	}
	top, _, _ := strings.Cut(name, "/")
	p.size += info.Size()
	p.sizes[top] += info.Size()
	if role == notInGit { // even git status rewrites the others
		p.files = append(p.files, name)
	}
}

// ignoredLinks returns the ignored links that lead to directories outside the project.
func (p *projectFiles) ignoredLinks() (names []string) {
	for name, reason := range p.reasons {
		if reason != protocol.OmitIgnored && reason != protocol.OmitOwnerOnly {
			continue
		}
		if info, err := os.Stat(name); err == nil && info.IsDir() && !isBelow(physicalPath(name), p.dir) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// withholds reports whether an entry of a named directory stays behind. P may be nil.
func (p *projectFiles) withholds(e entry) bool {
	if p == nil || e.inProject {
		return false
	}
	if role := gitRoleOf(e.local); role != notInGit {
		return role == gitUnknown
	}
	if !p.all || !IsCredential(e.local, e.info) || datadir.IsKey(e.local) { // refuseKey stops at a node's directory
		return false
	}
	p.reasons[FromDir(p.dir, e.local)] = protocol.OmitCredentials
	return true
}

// addProject adds the working directory, if the listing has a project.
func (l *listing) addProject() error {
	if l.project == nil {
		return nil
	}
	info, err := os.Stat(".")
	if err != nil {
		return err
	}
	return l.addTree(l.dir, entry{local: ".", info: info, inProject: true}, ".")
}

// noteNamed records a local entry that is sent besides the project, if the project has left it out.
func (p *projectFiles) noteNamed(local string) {
	name, inside := p.locate(p.dir, local)
	if !inside || p.omission(name) == "" {
		return
	}
	for parent := name; parent != "."; parent = path.Dir(parent) {
		if p.named[parent] {
			return
		}
	}
	p.named[name] = true
}
