package script

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
	"github.com/meshnode/meshnode/protocol"
)

var (
	// systemPath matches what every machine has a version of.
	systemPath = regexp.MustCompile(`^/((usr/)?(s?bin|lib\w*)|usr/(local|share|include)|etc|opt|dev|proc|sys|run|boot|nix|snap|` +
		`System|Library|Applications|var/(lib|log|run|cache|spool))(/|$)`)
	// addedSoftware matches the part of those that only some machines have, and that a task can be given.
	addedSoftware = regexp.MustCompile(`^/(opt|usr/local/[^/]+|usr/share)/[^/]`)
	// commonDirs are too broad to be meant as a whole.
	commonDirs = []string{"/", "/usr", "/tmp", "/var", "/var/tmp", "/home", "/mnt"}
	profiles   = []string{".bashrc", ".bash_profile", ".profile", ".zshrc"}
)

// isProvided reports whether a path is part of the system, of the user's shell or of an environment. Sending its
// files would not help.
func isProvided(local string) bool {
	absolute, _ := filepath.Abs(local)
	here, _ := os.Getwd()
	isSystem := systemPath.MatchString(absolute) && !holds(here, absolute) && !holds(os.Getenv("HOME"), absolute)
	return isSystem || slices.Contains(profiles, path.Base(local)) || inEnvironment(absolute)
}

func inEnvironment(absolute string) bool {
	here, _ := os.Getwd()
	for dir := absolute; dir != filepath.Dir(dir) && dir != here; dir = filepath.Dir(dir) {
		if project.IsEnvironment(dir) {
			return true
		}
	}
	return false
}

// holds reports whether a path is at or below a directory other than the root.
func holds(dir, name string) bool {
	_, below := shellcmd.Below(name, dir)
	return below && len(dir) > 1
}

// isBroad reports whether a local directory holds much more than a script's data.
func isBroad(local string) bool {
	absolute, _ := filepath.Abs(local)
	_, holdsHome := shellcmd.Below(os.Getenv("HOME"), absolute)
	return holdsHome || slices.Contains(commonDirs, absolute) || absolute == filepath.Clean(os.TempDir())
}

// finder compares the paths that a script names or has missed with what its job sends.
type finder struct {
	*Job
	// certain means that a task has really missed the paths, whatever its script seemed to do.
	certain bool
	made    []string // the directories that the script creates
}

// unsent returns the mentioned paths that a task will lack.
func (j *Job) unsent(mentions []shelltext.Mention) []Unsent {
	return j.remedies((&finder{Job: j}).findNeeds(mentions))
}

// isData reports whether it makes sense to send a local path.
func (j *finder) isData(local string) bool {
	absolute, _ := filepath.Abs(local)
	if j.certain && addedSoftware.MatchString(absolute) { // the node lacks it after all
		return !inEnvironment(absolute)
	}
	return !isProvided(local) && !isBroad(local)
}

// findNeeds returns what a task lacks for the mentioned paths.
func (j *finder) findNeeds(mentions []shelltext.Mention) (needs []need) {
	produced := map[string]bool{}
	for _, m := range mentions {
		// A plain command names the worker's own paths on purpose, and so does a plain script that writes to one.
		isDeliberate := j.options.IsCommand && !j.certain || m.Use != shelltext.Reads
		meansWorker := isRooted(m.Path) && !j.samePaths && isDeliberate
		var n need
		switch {
		case meansWorker || produced[m.Path]:
		case j.mayBeInImage(m) || j.isMounted(m.Path):
		case m.Use == shelltext.Reads:
			n = j.missingInput(m.Path)
		default:
			produced[m.Path] = true
			n = j.missingOutput(m)
		}
		if n.local != "" {
			needs = append(needs, n)
		}
	}
	return needs
}

// isMounted reports whether --mount provides a path.
func (j *finder) isMounted(name string) bool {
	name = withHome(name)
	if !path.IsAbs(name) && j.samePaths {
		name = path.Join(j.physical, name)
	}
	return slices.ContainsFunc(j.Spec.Require.Mounts, func(m protocol.Mount) bool { return holds(m.Target, name) })
}

// mayBeInImage reports whether the job's image can have a path, or let the script write to it. Only a task can
// tell, except in the user's own directories.
func (j *finder) mayBeInImage(m shelltext.Mention) bool {
	if !j.options.InImage || j.certain || !path.IsAbs(m.Path) {
		return false
	}
	return !holds(j.physical, m.Path) && !holds(os.Getenv("HOME"), m.Path)
}

func exists(local string) bool {
	_, err := os.Stat(local)
	return err == nil
}

func isRooted(name string) bool { return path.IsAbs(name) || startsAtHome(name) }

// missingInput checks a path or a pattern that the script reads. It returns the zero value if all is well.
func (j *finder) missingInput(name string) need {
	local := withHome(name)
	matches := []string{local}
	if _, err := os.Stat(local); err != nil {
		if !strings.ContainsAny(local, `*?[\`) { // most words are no paths at all
			return need{}
		}
		matches, _ = filepath.Glob(local) // a malformed pattern matches nothing
		matches = slices.DeleteFunc(matches, func(match string) bool { return path.Base(match)[0] == '.' })
	}
	isMissing := func(match string) bool {
		info, err := os.Stat(match)
		canBeSent := err == nil && (info.IsDir() || info.Mode().IsRegular())
		if !canBeSent || !j.isData(match) || j.isResult(match) {
			return false
		}
		if startsAtHome(name) {
			match = "~" + strings.TrimPrefix(match, path.Clean(os.Getenv("HOME")))
		}
		return !j.finds(match)
	}
	if !slices.ContainsFunc(matches, isMissing) {
		return need{}
	}
	return need{local: local, rooted: isRooted(name)}
}

// missingOutput checks that the directory to which the script writes exists for it and leads back here.
func (j *finder) missingOutput(m shelltext.Mention) need {
	dir := m.Path
	if info, err := os.Stat(withHome(dir)); m.Use == shelltext.Writes && (err != nil || !info.IsDir()) {
		dir = path.Dir(dir)
	}
	for shellcmd.IsPattern(dir) {
		dir = path.Dir(dir)
	}
	local := withHome(dir)
	if !project.Leaves(project.FromDir(j.physical, local)) {
		if m.Use == shelltext.MakesDir && !isRooted(dir) {
			j.made = append(j.made, dir)
			return need{}
		}
		return j.missingInput(dir)
	}
	existing := local
	for !exists(existing) && existing != path.Dir(existing) {
		existing = path.Dir(existing)
	}
	if _, inPlace := j.nameOf(dir); inPlace && j.samePaths || !j.isData(existing) {
		return need{}
	}
	if !j.holdsProject(local) {
		return need{local: local + "/", isOutput: true}
	}
	if local = withHome(m.Path); j.holdsProject(local) { // nothing tells what the script writes there
		return need{}
	}
	if m.Use == shelltext.MakesDir {
		local += "/"
	}
	return need{local: local, isOutput: true}
}

// isResult reports whether the script or an earlier job probably creates a path, of which this machine may have
// an old version.
func (j *finder) isResult(local string) bool {
	name := project.FromDir(j.physical, local)
	if len(j.Spec.After) > 0 && !project.Leaves(name) || slices.Contains(j.made, name) {
		return true
	}
	return !j.certain && slices.ContainsFunc(j.options.Returns, func(returned string) bool {
		_, selected := shellcmd.ParseReturn("", strings.ReplaceAll(path.Clean(returned), placeholder, "*")).Match(name)
		return selected && !strings.HasSuffix(returned, shellcmd.Everything)
	})
}

// nameOf returns the entry of a task's directory that a path leads to, or "" if that is an empty place. It
// reports false if the path leads out of the task's places.
func (j *Job) nameOf(name string) (entry string, ok bool) {
	if !isRooted(name) && j.samePaths && project.Leaves(name) {
		name = path.Join(j.physical, name)
	}
	if !isRooted(name) {
		entry = path.Join(j.dir, name)
		return entry, !project.Leaves(entry)
	}
	longest := 0
	for _, p := range j.places {
		if rest, below := shellcmd.Below(name, p.Path); below && len(p.Path) > longest {
			longest, entry = len(p.Path), ""
			if p.Name != "" {
				entry = path.Join(p.Name, rest)
			}
		}
	}
	return entry, longest > 0
}

// finds reports whether a task has something at a path.
func (j *Job) finds(name string) bool {
	if !j.options.Project && project.Leaves(name) { // the script may start outside its places
		entry := path.Join(j.dir, name)
		return !project.Leaves(entry) && j.packed.Has(entry)
	}
	entry, ok := j.nameOf(name)
	if ok && (entry == "" || j.packed.Has(entry)) {
		return true
	}
	if !isRooted(name) {
		name = path.Join(j.physical, name)
	}
	return slices.ContainsFunc(j.places, func(p shellcmd.Place) bool {
		_, leadsToPlace := shellcmd.Below(p.Path, name)
		return leadsToPlace
	})
}
