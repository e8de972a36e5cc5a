package envplan

import (
	"context"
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

// checkDownloads names the flags without which a build of the project cannot get its dependencies.
func (p *planner) checkDownloads(ctx context.Context) {
	r := p.request
	if !r.Project || r.Network == nil {
		return
	}
	for _, known := range locators {
		tool := known.tool
		if !p.mayRun(tool) || !tool.Downloads(r.Dir) || r.Network() == MayHaveNetwork {
			continue
		}
		flags := p.flagsFor(known.locate(p, ctx))
		if len(flags) == 0 {
			continue
		}
		first := "if it has not been built here, run " + tool.Fetch + "; then "
		if r.Network() == NetworkOnRequest {
			flags = []string{"--network"}
			first = ""
		}
		p.Flags = append(p.Flags, flags...)
		p.problemf("%s cannot download the dependencies of %s, because the job has no network; %sadd %s",
			tool.Name, tool.List, first, strings.Join(flags, " "))
	}
}

// flagsFor returns the flags for the part of some dependencies that the job lacks.
func (p *planner) flagsFor(d dependencies) (flags []string) {
	for _, local := range d.paths {
		if !p.sendsPath(local) {
			flags = append(flags, "--file "+p.fromHome(local))
		}
	}
	for _, pair := range d.variables {
		name, value, _ := strings.Cut(pair, "=")
		isSet := func(given string) bool { return strings.HasPrefix(given, name+"=") && strings.Contains(given, value) }
		if !slices.ContainsFunc(p.request.Variables, isSet) {
			flags = append(flags, "--env "+name+"="+shellword.Quote(value))
		}
	}
	return flags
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
