package main

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// build describes how this binary was built.
type build struct {
	Version  string `json:"version"`
	Revision string `json:"revision"` // empty if unknown
	Modified bool   `json:"modified"` // the source differs from the revision
	Go       string `json:"go"`
	OS       string `json:"os"`
	Arch     string `json:"arch"`
}

// shortRevision is the number of digits with which Go abbreviates a commit.
const shortRevision = 12

// pseudoVersion matches the commit at the end of a version that Go derived from it.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`)

func (b build) String() string {
	text := fmt.Sprintf("meshnode %s %s %s/%s", b.Version, b.Go, b.OS, b.Arch)
	if b.Revision != "" {
		text += " commit " + b.Revision[:min(len(b.Revision), shortRevision)]
	}
	if b.Modified {
		text += " with uncommitted changes"
	}
	return text
}

func readBuild() build {
	info, _ := debug.ReadBuildInfo()
	return buildOf(info)
}

// buildOf interprets the build information, which may be nil.
func buildOf(info *debug.BuildInfo) build {
	b := build{Version: api.Version, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
	if info == nil {
		return b
	}
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil { // go install records no revision
		b.Revision = m[1]
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func newVersion(a *app) *cobra.Command {
	return a.define(command{
		use:   "version",
		short: "Print the version",
		details: `The output includes the Go version, the platform and the commit, if the binary was built
in a Git clone. No running node is needed.`,
		example: "meshnode version\nmeshnode version --json",
		json:    true,
		run: func(x *invocation) error {
			b := readBuild()
			if x.json {
				return render.JSON(x.out, b)
			}
			return x.println(b)
		},
	})
}
