package envplan

import (
	"slices"
	"strings"
)

// forImage plans a job that runs in an image. It sends only the environments that the user has named, because this
// machine's programs would hide the image's. What the script activates or loads may be in the image.
func (p *planner) forImage() Plan {
	p.Paths = p.sentPaths()
	if len(p.Paths) > 0 || p.script.isLogin {
		p.Shell.Commands = p.script.needsCommands
		p.Shell.UsesAliases = p.script.usesAliases
	}
	if shell := p.script.lossyShell; shell != "" {
		p.problemf("the script makes %s read the image's profile, which can replace the image's PATH; start it with the line #!/bin/bash", shell)
	}
	mayBeInImage := func(w want) bool {
		inWorkDir := strings.HasPrefix(w.target, p.request.Dir+"/")
		return !inWorkDir || !isEnvironment(w.target)
	}
	p.checkActivations(slices.DeleteFunc(p.wants(), mayBeInImage))
	if p.request.Project && len(p.Paths) == 0 && len(p.Problems) == 0 {
		p.Notes = append(p.Notes, "no environment is sent, so tasks use the image's programs; --python-env names one")
	}
	return p.Plan
}
