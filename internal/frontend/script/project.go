package script

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/parallel"
	"github.com/meshnode/meshnode/internal/frontend/parallel/bundle"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

// hostPrograms need their machine's own paths or setuid programs, which namespaces would take from them.
var hostPrograms = []string{"sudo", "docker", "podman", "singularity", "apptainer", "scp", "ssh"}

// SamePaths reports whether the job's files appear at the submitter's absolute paths.
func (o *Options) SamePaths() bool {
	if o.Project || !o.Slurm {
		return o.Project
	}
	return !o.needsMachinesPaths()
}

// needsMachinesPaths reports whether the script mentions one of hostPrograms, other than the ssh of its ranks.
func (o *Options) needsMachinesPaths() bool {
	if o.Spec.Ranks.Nodes > 0 && o.hostProgram() == "ssh" {
		return false
	}
	return o.hostProgram() != ""
}

// rankDir is the working directory of ranks that have no project.
const rankDir = "/meshnode-job"

// placeRanks gives the ranks of a command one working directory, because mpirun starts all processes in the first's.
func (o *Options) placeRanks(e *shellcmd.Command) {
	avoidsNamespaces := o.Spec.Ranks.HostNetwork && o.needsMachinesPaths()
	if o.Spec.Ranks.Nodes == 0 || o.Project || avoidsNamespaces {
		return
	}
	e.Places = slices.Concat([]shellcmd.Place{{Name: e.WorkDir(), Path: rankDir}}, e.Places)
}

// ProjectAdvice tells the user how to make a project of a job that is submitted from a directory without links.
func ProjectAdvice(dir string) string {
	if bundle.HoldsHome(dir) {
		return "submit the script as a project, from a directory of its own"
	}
	return "add --project"
}

// MachineProgram returns a program that the script mentions and that would not work on the private network of
// ranks, or "". A script that lists its nodes is taken to use ssh for those.
func (o *Options) MachineProgram() string {
	program := o.hostProgram()
	if program == "ssh" && nodeList.MatchString(o.shellCode()) {
		return ""
	}
	return program
}

var nodeList = regexp.MustCompile(`NODELIST|scontrol|MESHNODE_HOST|\bsrun\b`)

// hostProgram returns one of hostPrograms that the script mentions, or "". An image has none of the machine's.
func (o *Options) hostProgram() string {
	if o.InImage {
		return ""
	}
	if at := slices.IndexFunc(hostPrograms, shelltext.Parse(o.shellCode()).Mentions); at >= 0 {
		return hostPrograms[at]
	}
	return ""
}

// returnChanges makes a project return what changes in it, unless the user has selected its files. It also
// gives all returned paths relative to dir, and returns them as the user has typed them.
func returnChanges(o *Options, dir string) (typed []string) {
	typed = slices.Clone(o.Returns)
	if !o.Project {
		return typed
	}
	o.Returns = slices.Clone(o.Returns)
	for i, name := range o.Returns {
		if name != "" {
			o.Returns[i] = bundle.FromDir(dir, name)
		}
	}
	if !slices.ContainsFunc(o.Returns, func(name string) bool { return !bundle.Leaves(name) }) {
		o.Returns, typed = append(o.Returns, "."), append(typed, ".")
		o.Flat = true
	}
	return typed
}

// returnOutside adds the directories outside the working directory whose changes come back with its own.
func returnOutside(o *Options, b *bundle.Bundle, physical string) (notes []string) {
	if !slices.ContainsFunc(o.Returns, func(name string) bool { return path.Clean(name) == "." }) {
		return nil
	}
	for _, p := range b.OutsideDirs() {
		switch {
		case o.Project && !shellcmd.IsPattern(p.Remote):
			o.Returns = append(o.Returns, path.Join(p.Remote, shellcmd.Everything))
		case !o.Project && !bundle.Leaves(p.Remote):
			notes = append(notes, fmt.Sprintf("what the script changes in %s comes back to ./%s; to change the original, %s",
				parallel.Quote(p.Local), p.Remote, ProjectAdvice(physical)))
		}
	}
	return notes
}

// Local returns where a file that a task has reported belongs on this machine. That is outside the working
// directory only if the user has named such a path.
func (j *Job) Local(name string) string {
	if j.isOutside(shellcmd.File{Name: name}) {
		return strings.TrimPrefix(name, bundle.OutsidePrefix)
	}
	return name
}

func (j *Job) isOutside(f shellcmd.File) bool {
	return slices.ContainsFunc(j.outside, func(r shellcmd.Return) bool {
		_, admitted := r.Admits(f)
		return admitted
	})
}

// Admits reports whether a task was asked to return a file. The worker chooses the names.
func (j *Job) Admits(task int, f shellcmd.File) bool {
	onRank := f
	onRank.Name = shellcmd.WithoutRankDir(f.Name)
	return j.admits(task, f) || j.Spec.Ranks.Nodes > 1 && j.admits(task, onRank)
}

func (j *Job) admits(task int, f shellcmd.File) bool {
	if j.Local(f.Name) != f.Name { // a link must not lead out of what the user has named
		return j.isOutside(f)
	}
	return slices.ContainsFunc(j.Returns[task], func(r shellcmd.Return) bool {
		_, admitted := r.Admits(f)
		return admitted
	})
}

// workingDirs returns the working directory as the user has reached it, and without links.
func workingDirs() (logical, physical string, err error) {
	if logical, err = os.Getwd(); err == nil {
		physical, err = filepath.EvalSymlinks(logical)
	}
	return logical, physical, err
}

// VolumeAdvice tells a user of Docker what replaces its volumes.
const VolumeAdvice = "a local directory cannot get another path: --file DIR sends it to the working directory, " +
	"--project --file /ABSOLUTE/DIR shows it at its own path, and --mount mesh:/PATH:/TARGET shows a directory of the shared tree"

// IsVolume reports whether a word has the form DIR:/TARGET.
func IsVolume(word string) bool {
	return strings.Contains(word, ":/") && !strings.Contains(word, "://")
}
