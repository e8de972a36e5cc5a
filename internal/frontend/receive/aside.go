package receive

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// What a task returns for a protected entry is set aside, whatever Receiver.Existing says. So are the changes to a
// project's .git if that is not here, because they are only a part of a repository.

// asideDir is the directory among the backups that holds what was set aside.
const asideDir = "returned"

// unseen is the comparison for a path of which a task knows no version.
var unseen = knowsFunc(func(fs.FileInfo) knowledge { return unknown })

// check is guard.check with the Receiver's guard.
func (r *Receiver) check(c change) protectedEntry {
	if r.guard == nil {
		r.guard = newGuard(r.Dir, &r.names)
	}
	return r.guard.check(c)
}

// protectedPart returns the entry that keeps a change in a command's report from being applied, if there is one.
func (r *Receiver) protectedPart(task *byContent) protectedEntry {
	if git := r.sentRepository(task.file, task.to, task.Inputs); git != "" {
		return protectedEntry{git, repository}
	}
	c := change{file: task.file, to: task.to}
	if r.Own && task.Inputs != nil {
		c.isHandedOver = func(relative string, kind protection) bool {
			return r.isHandedOver(task.neighbor(relative), kind)
		}
		c.ownsSubdirs = func() bool { return !r.hasSamePaths(task.Inputs) }
		c.isStale = func() bool { return r.hasSamePaths(task.Inputs) && !task.file.Folder && task.isEdited() }
	}
	return r.check(c)
}

func (r *Receiver) hasSamePaths(inputs Inputs) bool { return r.Project || inputs.HasSamePaths() }

// isHandedOver reports whether the user's own job was sent a protected entry, or was asked to return it by name.
// The latter does not count for a job with the same paths.
func (r *Receiver) isHandedOver(entry *byContent, kind protection) bool {
	isProject, err := entry.Inputs.IsProject()
	if err != nil {
		return false
	}
	isProject = isProject || r.Project
	if !r.hasSamePaths(entry.Inputs) && entry.Inputs.Returns(entry.reportedName()) {
		return true
	}

	has := func(name string) bool { return entry.neighbor(name).find() != nil }
	switch {
	case kind == dotenv:
		return has(".")
	case kind == environment:
		return has("pyvenv.cfg") || has("conda-meta")
	case isProject && filepath.Base(entry.to) == gitName: // it was sent without some of its files and settings
		return false
	}
	if sent := entry.find(); sent != nil && sent.Equals != nil { // a .git file
		return true
	}
	return has("HEAD") && (has("objects") || has("commondir"))
}

// sentRepository returns the path of the .git of a project that an entry is or belongs to, if the task got that.
// Otherwise it returns "". Inputs may be nil.
func (r *Receiver) sentRepository(f shellcmd.File, to string, inputs Inputs) string {
	elements := strings.Split(f.Name, "/")
	at := slices.Index(elements, gitName)
	below := len(elements) - 1 - at
	if at < 0 || f.New > below || !r.isOfProject(f, inputs) {
		return ""
	}
	return filepath.Join(to, strings.Repeat("../", below))
}

// isOfProject reports whether an entry comes from a project's task. A placed file or a removal does, unless
// that is disproved.
func (r *Receiver) isOfProject(f shellcmd.File, inputs Inputs) bool {
	switch {
	case r.Project:
		return true
	case !f.Placed && !f.Removed:
		return false
	case inputs == nil:
		return true
	}
	isProject, err := inputs.IsProject()
	return isProject || err != nil
}

// createProtected is like create for a change that would touch a protected entry. It reports the change, unless
// that would have made no difference.
func (r *Receiver) createProtected(f shellcmd.File, to, tag string, entry protectedEntry) (*pendingFile, error) {
	// Even git status rewrites the index, and creates empty directories.
	isRewrittenIndex := filepath.Base(to) == "index" && (f.New == 0 || exists(to))
	isIncidental := entry.kind == repository && (isRewrittenIndex || f.Folder)
	hasContent := f.IsRegular() && !f.Removed // Python's pieces need a file to go to
	if isIncidental && !hasContent || isAlreadySo(f, to) {
		return nil, nil
	}
	if f.Removed {
		r.spared.add(to, "")
		return nil, nil
	}
	if !f.IsRegular() {
		return r.openAside(f, to, r.withhold(f, to, entry))
	}

	// Only the whole content tells whether the file differs, and nothing may be created in the entry meanwhile.
	p, err := r.begin(f, filepath.Join(r.Dir, project.BackupDir+".new"), tag+to, unseen)
	if err != nil {
		return nil, err
	}
	p.redirect = func() (string, error) {
		if isIncidental || disk.SameContent(p.temp, to) {
			return "", nil
		}
		aside, err := r.prepareAside(f, to, r.withhold(f, to, entry))
		if err != nil {
			return "", err
		}
		return aside, r.target().makeDirs(filepath.Dir(aside), 0o777)
	}
	return p, nil
}

// isAlreadySo reports whether a removal, a directory or a link would change nothing.
func isAlreadySo(f shellcmd.File, to string) bool {
	switch {
	case f.Removed:
		return !exists(to)
	case f.Folder:
		info, err := os.Stat(to)
		return err == nil && info.IsDir()
	}
	target, err := os.Readlink(to)
	return err == nil && target == f.Link
}

// withhold notes that a returned entry is kept out of a protected one, and returns the directory that gets it.
func (r *Receiver) withhold(f shellcmd.File, to string, entry protectedEntry) (aside string) {
	name := entry.path
	if fromDir, below := r.locate(filepath.Dir(name)); below {
		name = filepath.Join(r.Dir, fromDir, filepath.Base(name))
	}
	if !slices.Contains(r.withheld, name) {
		r.withheld = append(r.withheld, name)
	}
	// A project returns all that changes, but another job returns only what its submitter needs.
	if r.Existing == Refuse && !r.Project && !f.Placed {
		r.failed.add(to, "")
	}
	r.aside = filepath.Join(r.Dir, r.backupDir(), asideDir)
	return r.aside
}

// openAside is like open, but writes the entry below a directory among the backups.
func (r *Receiver) openAside(f shellcmd.File, to, aside string) (*pendingFile, error) {
	to, err := r.prepareAside(f, to, aside)
	if err != nil {
		return nil, err
	}
	return r.open(f, to, unseen)
}

// prepareAside reserves the path of an entry below a directory among the backups, and returns it.
func (r *Receiver) prepareAside(f shellcmd.File, to, aside string) (string, error) {
	name, below := r.relative(to)
	if !below {
		name = f.Name
	}
	to = filepath.Join(aside, name)
	if err := r.checkPath(f, to); err != nil {
		return "", err
	}
	if err := r.makeBackupDir(filepath.Dir(aside)); err != nil {
		return "", err
	}
	return to, r.claim(to)
}
