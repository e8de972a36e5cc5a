package envplan

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// Network says whether a job's commands can download.
type Network int

const (
	// MayHaveNetwork means that a worker gives it to them, or that no worker is known.
	MayHaveNetwork Network = iota
	// NetworkOnRequest means that they would need --network.
	NetworkOnRequest
	// NoNetwork means that no worker allows it.
	NoNetwork
)

// checkDownloads names the flag without which a build of the project cannot get its dependencies.
func (p *planner) checkDownloads() {
	r := p.request
	if !r.Project || r.Network == nil {
		return
	}
	for _, tool := range project.BuildTools {
		cache := tool.LocalCache(p.getenv)
		if !p.mayRun(tool) || !tool.Downloads(r.Dir) || p.sendsPath(cache) {
			continue
		}
		flag, first := "--file "+p.fromHome(cache), "if it has not been built here, run "+tool.Fetch+"; then "
		switch r.Network() {
		case MayHaveNetwork:
			continue
		case NetworkOnRequest:
			flag, first = "--network", ""
		}
		p.Flags = append(p.Flags, flag)
		p.problemf("%s cannot download the dependencies of %s, because the job has no network; %sadd %s", tool.Name, tool.List, first, flag)
	}
}

func (p *planner) mayRun(tool project.BuildTool) bool {
	return slices.ContainsFunc(p.script.programs, func(program string) bool {
		return slices.Contains(tool.Programs, filepath.Base(program)) || mayRunHelper(program)
	})
}

// fromHome quotes a path, and abbreviates the home directory in it.
func (p *planner) fromHome(path string) string {
	if rest, inHome := strings.CutPrefix(path, filepath.Clean(p.getenv("HOME"))+"/"); inHome {
		return "~/" + shellword.Quote(rest)
	}
	return shellword.Quote(path)
}
