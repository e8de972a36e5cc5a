package script

import (
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/project"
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

// ProjectAdvice tells the user how to make a project of a job that is submitted from a directory without links.
func ProjectAdvice(dir string) string {
	if project.HoldsHome(dir) {
		return "submit the script as a project, from a directory of its own"
	}
	return "add --project"
}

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

// VolumeAdvice tells a user of Docker what replaces its volumes.
const VolumeAdvice = "a local directory cannot get another path: --file DIR sends it to the working directory, " +
	"--project --file /ABSOLUTE/DIR shows it at its own path, and --mount mesh:/PATH:/TARGET shows a directory of the shared tree"

// IsVolume reports whether a word has the form DIR:/TARGET.
func IsVolume(word string) bool {
	return strings.Contains(word, ":/") && !strings.Contains(word, "://")
}
