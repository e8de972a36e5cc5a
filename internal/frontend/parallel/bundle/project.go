package bundle

import (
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
)

// maxNamedOmissions bounds the entries that the summary of a project names.
const maxNamedOmissions = 8

// projectFiles is the working directory as --project sends it. Names are relative to that directory.
type projectFiles struct {
	dir     string          // has no links
	omitted map[string]bool // the outermost entries that are not sent
	named   map[string]bool // the outermost entries in or among those that are sent because the user has named them
	files   []string        // the others that are not directories
	entries int
	size    int64
	unsure  bool // see gitignore.Rules.MissesTracked
}

// scanProject lists the project in dir, which has no links. It leaves out the given local files.
func scanProject(dir string, without []string) (*projectFiles, error) {
	if HoldsHome(dir) {
		return nil, errors.New("--project would send your whole home directory; run it in the directory of the project")
	}
	p := &projectFiles{dir: dir, omitted: map[string]bool{}, named: map[string]bool{}}
	for _, local := range without {
		p.omitted[FromDir(dir, local)] = true
	}
	rules, err := gitignore.Open(dir)
	if err != nil {
		return nil, err
	}
	p.unsure = rules.MissesTracked()
	return p, p.scan(dir, ".", rules)
}

// HoldsHome reports whether a directory without links is the user's home or above it. It cannot be a project.
func HoldsHome(dir string) bool {
	home, err := filepath.EvalSymlinks(os.Getenv("HOME"))
	return dir == "/" || err == nil && isBelow(home, dir)
}

// PreviewProject returns a function that reports whether a project in dir, which has no links, would include all
// of a relative path. It returns an error if dir cannot be a project.
func PreviewProject(dir string) (includes func(name string) bool, err error) {
	p, err := scanProject(dir, nil)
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

func (p *projectFiles) scan(dir, below string, rules *gitignore.Rules) error {
	entries, err := os.ReadDir(filepath.Join(dir, below))
	if err != nil {
		return err
	}
	for _, d := range entries {
		name := path.Join(below, d.Name())
		local := filepath.Join(dir, name)
		info, err := os.Stat(local)
		isPrivate := err == nil && privateKindOf(local, info) != ""
		isBookkeeping := p.omitted[name] || d.Name() == BackupDir
		if isPrivate || isBookkeeping || rules.Ignores(d.Name(), d.IsDir()) {
			p.omitted[name] = true
			continue
		}
		if p.entries++; p.entries > fileset.MaxEntries {
			return fmt.Errorf("the project has more than %d files; list those that it does not need in .gitignore", fileset.MaxEntries)
		}
		if !d.IsDir() {
			p.addFile(name, info)
			continue
		}
		inner, err := rules.Enter(d.Name())
		if err == nil {
			err = p.scan(dir, name, inner)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addFile counts an entry. Its info describes what a link leads to, and is nil if that is missing.
func (p *projectFiles) addFile(name string, info fs.FileInfo) {
	if info != nil && info.Mode().IsRegular() {
		p.files = append(p.files, name)
		p.size += info.Size()
	}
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

// ProjectNote tells the user what --project sends, once all commands are packed. It is "" without a project.
func (b *Bundle) ProjectNote() string {
	p := b.project
	if p == nil {
		return ""
	}
	var omitted []string
	for name := range p.omitted {
		_, missing := os.Lstat(name)
		isRoutine := slices.Contains([]string{"__pycache__", BackupDir}, path.Base(name))
		if missing == nil && !p.named[name] && !isRoutine {
			omitted = append(omitted, name)
		}
	}
	slices.SortFunc(omitted, func(a, b string) int { // the outer ones say more
		if levels := strings.Count(a, "/") - strings.Count(b, "/"); levels != 0 {
			return levels
		}
		return strings.Compare(a, b)
	})
	for name := range p.named {
		if at := slices.Index(omitted, p.omission(name)); at >= 0 {
			omitted[at] = "the rest of " + omitted[at]
		}
	}
	note := "sending the project (" + quantity.FormatBytes(p.size) + ")"
	if len(omitted) > 0 {
		note += ", without " + quantity.JoinUpTo(omitted, ", ", maxNamedOmissions)
	}
	if len(p.named) > 0 {
		note += "; also sending " + quantity.JoinUpTo(slices.Sorted(maps.Keys(p.named)), ", ", maxNamedOmissions) + ", as named"
	}
	if p.unsure {
		note += "; git cannot read the repository here, so tracked files that match .gitignore are left out too"
	}
	return note
}
