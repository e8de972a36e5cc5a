package envplan

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/bom"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// maxSettings is how much of a build tool's settings is read.
const maxSettings = 1 << 20

// dependencies is what a build tool needs from outside its project in order to build without a network.
type dependencies struct {
	paths     []string // absolute
	variables []string // NAME=VALUE; they lead the tool to paths that are not its defaults
}

// locators has the function that finds the dependencies of each of project.BuildTools.
var locators = []struct {
	tool   project.BuildTool
	locate func(*planner, context.Context) dependencies
}{
	{project.Cargo, (*planner).cargoDependencies},
	{project.Go, (*planner).goDependencies},
	{project.Maven, (*planner).mavenDependencies},
}

func (p *planner) inHome(name string) string { return filepath.Join(p.getenv("HOME"), name) }

// cargoDependencies follows the kinds of sources in Cargo's lock.
func (p *planner) cargoDependencies(context.Context) (d dependencies) {
	home := p.inHome(".cargo")
	if moved := p.getenv("CARGO_HOME"); moved != "" && p.abs(moved) != home {
		home = p.abs(moved)
		d.variables = []string{"CARGO_HOME=" + home}
	}
	hasSource := func(kind string) bool { return project.Cargo.Lists(p.request.Dir, `source = "`+kind) }
	if hasSource("registry") || hasSource("sparse") {
		d.paths = append(d.paths, filepath.Join(home, "registry"))
	}
	if hasSource("git") {
		d.paths = append(d.paths, filepath.Join(home, "git"))
	}

	// Cargo keeps a mirror's crates under the mirror's name.
	for _, name := range []string{"config.toml", "config"} {
		settings := filepath.Join(home, name)
		if replacesSource(settings) && !hasLogin(readSettings(settings)) {
			d.paths = append(d.paths, settings)
		}
	}
	return d
}

// goDependencies asks Go, whose cache depends on two variables and on the settings of go env -w.
func (p *planner) goDependencies(ctx context.Context) (d dependencies) {
	standard := p.inHome(project.Go.Caches[0])
	cache := p.askGo(ctx, "GOMODCACHE")
	if !filepath.IsAbs(cache) { // without Go, this machine has no cache yet
		cache = standard
	}
	d.paths = []string{cache}
	if cache != standard {
		d.variables = []string{"GOMODCACHE=" + cache}
	}
	return d
}

// askGo returns one of Go's settings, or "". It downloads no other toolchain.
func (p *planner) askGo(ctx context.Context, name string) string {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "go", "env", name)
	cmd.Dir = "/" // outside the module, which may ask for a newer release
	cmd.Env = append(slices.Clip(p.environ), "GOTOOLCHAIN=local")
	cmd.WaitDelay = time.Second
	out, _ := cmd.Output() // the caller has a default
	return strings.TrimSpace(string(out))
}

func readSettings(local string) string {
	head, _ := disk.ReadHead(local, maxSettings) // most users have none
	return bom.Decode(head)
}

var loginSetting = regexp.MustCompile(`(?i)password|passphrase|token|secret|api_?key|privateKey|httpHeaders`)

// hasLogin reports whether settings may hold a credential. It errs on the safe side, because every member can read a
// file that is sent.
func hasLogin(settings string) bool {
	return loginSetting.MatchString(settings) || secret.MayHoldLogin(settings)
}
