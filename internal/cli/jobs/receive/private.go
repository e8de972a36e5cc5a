package receive

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/parallel/bundle"
)

// A project is sent without its private entries, such as .git and .env. What a task makes under their names is
// therefore no new version of them. It is set aside, whatever Receiver.Existing says. So are the changes to a
// .git that was sent, because merging two repositories file by file would corrupt them.

// asideDir is the directory among the backups that holds what was set aside.
const asideDir = "returned"

// privatePart returns the private entry that a returned one would replace or be written into, although the task
// has not got it. Otherwise it returns "".
func (r *Receiver) privatePart(f shellcmd.File, to string, task comparison) (private string) {
	if !r.Project && !f.Placed {
		return ""
	}
	to = filepath.Clean(to)
	info, err := os.Lstat(to)
	replacesDir := err == nil && info.IsDir() && !f.Folder
	if replacesDir && holdsPrivate(to) {
		private = to
	} else if err == nil && task.knows(info) != unknown {
		return ""
	}
	if r.private == nil {
		r.private = map[string]bool{}
	}
	_, below := r.relative(to)
	isForeign := below && f.New == 0 && f.Was != nil // the task had another version, as from an earlier job
	top := filepath.Clean(r.Dir)
	for up, name := 0, to; name != top && name != filepath.Dir(name); up, name = up+1, filepath.Dir(name) {
		isUnsent := up < max(f.New, 1) || isForeign && err == nil
		if _, isDecided := r.private[name]; !isDecided && isUnsent {
			r.private[name] = leadsToPrivate(name)
		}
		if r.private[name] {
			private = name
		}
	}
	return private
}

// sentRepository returns the path of the .git of a project that an entry is or belongs to, if the task got that.
// Otherwise it returns "". Inputs may be nil.
func (r *Receiver) sentRepository(f shellcmd.File, to string, inputs Inputs) string {
	elements := strings.Split(f.Name, "/")
	at := slices.Index(elements, ".git")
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

// createInRepository is like create for an entry of a sentRepository. It sets aside what may be the task's work,
// such as a commit. Even git status rewrites the index, so that is dropped.
func (r *Receiver) createInRepository(f shellcmd.File, to, git string) (*pendingFile, error) {
	if f.Removed || f.Folder || filepath.Base(to) == "index" {
		return nil, nil
	}
	return r.createAside(f, to, git)
}

func leadsToPrivate(name string) bool {
	if _, notLink := os.Readlink(name); notLink == nil {
		if target, err := physical(name); err == nil && bundle.IsPrivate(target) {
			return true
		}
	}
	return bundle.IsPrivate(name)
}

func holdsPrivate(dir string) (found bool) {
	_ = filepath.WalkDir(dir, func(name string, _ fs.DirEntry, _ error) error { // it returns no error
		if found = bundle.IsPrivate(name); found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// createAside is like create for an entry that must not touch a private one.
func (r *Receiver) createAside(f shellcmd.File, to, private string) (*pendingFile, error) {
	if !slices.Contains(r.withheld, private) {
		r.withheld = append(r.withheld, private)
	}
	r.aside = filepath.Join(r.Dir, r.backupDir(), asideDir)
	return r.openAside(f, to, r.aside)
}

// openAside is like open, but writes the entry below a directory among the backups.
func (r *Receiver) openAside(f shellcmd.File, to, aside string) (*pendingFile, error) {
	name, below := r.relative(to)
	if !below {
		name = f.Name
	}
	to = filepath.Join(aside, name)
	if err := r.checkPath(f, to); err != nil {
		return nil, err
	}
	if err := makeBackupDir(filepath.Dir(aside)); err != nil {
		return nil, err
	}
	if err := r.claim(to); err != nil {
		return nil, err
	}
	return r.open(f, to, knowsFunc(func(fs.FileInfo) knowledge { return unknown }))
}
