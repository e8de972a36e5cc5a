package script

import (
	"path"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// Unsent is a local path that a task will not find.
type Unsent struct {
	Path string
	// Flags are the flags of submit that provide it, each with its value. NewPlan accepts all of them. It is empty
	// if only a project can have the path, and the working directory cannot be one.
	Flags []string
}

// need is a local path or pattern that a job should send or return.
type need struct {
	local    string
	isOutput bool
	rooted   bool // the script names it by an absolute path, or from the home
}

// holdsProject reports whether a local path is the working directory or above it.
func (j *Job) holdsProject(local string) bool {
	rel := project.FromDir(j.physical, local)
	return rel == "." || path.Base(rel) == ".."
}

// absolute returns one name for all the ways to write a local path.
func (j *Job) absolute(local string) string {
	return path.Join(j.physical, project.FromDir(j.physical, local))
}

// outermost returns the needs without those that repeat another, or are below one that is sent.
func (j *Job) outermost(needs []need) (kept []need) {
	inputs, seen := map[string]bool{}, map[string]bool{}
	for _, n := range needs {
		if !n.isOutput && !j.holdsProject(n.local) {
			inputs[j.absolute(n.local)] = true
		}
	}
	for _, n := range needs {
		name := j.absolute(n.local)
		isCovered := seen[name]
		for dir := path.Dir(name); dir != "/"; dir = path.Dir(dir) {
			isCovered = isCovered || inputs[dir]
		}
		seen[name] = true
		if !isCovered {
			kept = append(kept, n)
		}
	}
	return kept
}

// remedies returns the flags that meet the needs.
func (j *Job) remedies(needs []need) (unsent []Unsent) {
	o := &j.options
	// With --file alone, an sbatch script would no longer get its directory.
	needsProject := func(n need) bool {
		if o.Project {
			return false
		}
		return n.rooted || n.isOutput || o.FilesImplied
	}
	var includes func(string) bool // set if --project is suggested
	if slices.ContainsFunc(needs, needsProject) {
		includes, _ = j.options.Listing.Preview(j.physical, false) // the reason does not change the advice
	}
	for _, n := range j.outermost(needs) {
		u, flag := Unsent{Path: path.Clean(n.local)}, "--file "+shellword.Quote(n.local)
		switch {
		case n.isOutput && !j.acceptsReturn(n.local):
			continue
		case n.isOutput:
			flag = "--return " + shellword.Quote(n.local)
		case j.holdsProject(n.local) && !needsProject(n):
			continue
		}
		isAbsoluteInput := !n.isOutput && path.IsAbs(n.local) && !j.holdsProject(n.local)
		isPlaced := isAbsoluteInput && j.samePaths && !o.FilesImplied
		switch {
		case includes != nil && !n.isOutput && j.includesAll(includes, n.local):
			u.Flags = []string{"--project"}
		case includes != nil && needsProject(n):
			u.Flags = []string{"--project", flag}
		case !needsProject(n) || isPlaced:
			u.Flags = []string{flag}
		}
		unsent = append(unsent, u)
	}
	return unsent
}

// flagsFor returns the flags that provide some local directories and j.Unsent.
func (j *Job) flagsFor(dirs []string) (flags []string) {
	var needs []need
	for _, dir := range dirs {
		needs = append(needs, need{local: dir})
	}
	for _, u := range slices.Concat(j.remedies(needs), j.Unsent) {
		flags = append(flags, u.Flags...)
	}
	return flags
}

// acceptsReturn reports whether a project could return a local path.
func (j *Job) acceptsReturn(local string) bool {
	return checkReturns(Options{Project: true, Array: j.options.Array, Returns: []string{project.FromDir(j.physical, local)}}) == nil
}

// includesAll reports whether a project includes a local path, or all that a pattern matches.
func (j *Job) includesAll(includes func(string) bool, local string) bool {
	if j.holdsProject(local) { // the script only passes through it
		return true
	}
	matches := []string{local}
	if !exists(local) {
		matches, _ = filepath.Glob(local) // it has matched before
	}
	return !slices.ContainsFunc(matches, func(match string) bool { return !includes(project.FromDir(j.physical, match)) })
}
