package script

import (
	"regexp"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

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

// needsMachinesPaths reports whether the script mentions one of hostPrograms, other than the ssh of its ranks.
func (o *Options) needsMachinesPaths() bool {
	if o.Spec.Ranks.Nodes > 0 && o.hostProgram() == "ssh" {
		return false
	}
	return o.hostProgram() != ""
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

// admitsFromRank reports whether a file is a requested one in the directory of a rank.
func (j *Job) admitsFromRank(task int, f shellcmd.File) bool {
	f.Name = shellcmd.WithoutRankDir(f.Name)
	return j.Spec.Ranks.Nodes > 1 && j.admits(task, f)
}
