package envplan

import (
	"context"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

// askTimeout bounds the machine's module command, which may wait for a file server.
const askTimeout = time.Minute

// loadAll prints the variables, and again after loading each of its arguments. An empty record ends each list,
// which is empty if the module was not found. What is loaded already would change nothing, so it purges first.
const loadAll = `show() { for name in $(compgen -e); do printf '%s=%s\0' "$name" "${!name}"; done; }
module purge >&2
show; printf '\0'
for wanted; do module load "$wanted" >&2 && show; printf '\0'; done`

var (
	// bookkeeping matches the variables in which the module command keeps its own state.
	bookkeeping = regexp.MustCompile(`^(_|MODULE|LMOD_|LOADEDMODULES$|PWD$|OLDPWD$|MANPATH$)`)
	// condaModule matches the modules that provide conda, as the launcher's library does.
	condaModule = regexp.MustCompile(`conda|mamba|miniforge`)
)

// askModules returns what this machine's module command does for those of the modules that it knows.
func (m machine) askModules(ctx context.Context, names []string) (known []Module) {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.Contains(name, shelltext.Unknown) })
	isExported := func(pair string) bool { return strings.HasPrefix(pair, "BASH_FUNC_module") }
	if len(names) == 0 || !slices.ContainsFunc(m.environ, isExported) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-c", loadAll, "bash"}, names...)...)
	cmd.Env, cmd.WaitDelay = m.environ, time.Second
	out, _ := cmd.Output() // a module without an answer is reported as unknown
	var lists []map[string]string
	variables := map[string]string{}
	for record := range strings.SplitSeq(strings.TrimSuffix(string(out), "\x00"), "\x00") {
		if name, value, _ := strings.Cut(record, "="); record != "" {
			variables[name] = value
		} else {
			lists = append(lists, variables)
			variables = map[string]string{}
		}
	}
	if len(lists) != 1+len(names) {
		return nil
	}
	before := lists[0]
	for i, after := range lists[1:] {
		if len(after) > 0 {
			known = append(known, compare(names[i], before, after))
			before = after
		}
	}
	return known
}

// compare describes a module by the paths that it has added to variables. Other values may be secret.
func compare(name string, before, after map[string]string) Module {
	module := Module{Name: name, Paths: map[string]string{}}
	for _, variable := range slices.Sorted(maps.Keys(after)) {
		old := filepath.SplitList(before[variable])
		added := slices.DeleteFunc(filepath.SplitList(after[variable]), func(path string) bool {
			return !filepath.IsAbs(path) || slices.Contains(old, path) || !exists(path)
		})
		if len(added) == 0 || bookkeeping.MatchString(variable) {
			continue
		}
		module.Paths[variable] = strings.Join(added, ":")
		if variable == "PATH" || variable == "LD_LIBRARY_PATH" || variable == "PYTHONPATH" {
			module.Dirs = append(module.Dirs, added...)
		}
	}
	return module
}

// installation returns the directory that has one of a module's directories and what belongs to it.
func installation(dir string) string {
	if slices.Contains([]string{"bin", "sbin", "lib", "lib64"}, filepath.Base(dir)) {
		return filepath.Dir(dir)
	}
	return dir
}

// checkModules reports the modules that the job does not bring along.
func (p *planner) checkModules() {
	var unknown []string
	for _, name := range p.script.modules {
		at := slices.IndexFunc(p.Shell.Modules, func(m Module) bool { return m.Name == name })
		switch {
		case p.sendsModule(name) && (at < 0 || !p.sendsAll(p.Shell.Modules[at].Dirs)):
		case at >= 0:
			p.checkModule(&p.Shell.Modules[at])
		case !slices.Contains(unknown, name):
			unknown = append(unknown, name)
		}
	}
	if len(unknown) > 0 {
		p.problemf("the script loads environment modules that are not sent (%s), so a task uses its node's own programs; "+
			"to send yours, name their environment with --python-env", shown(strings.Join(unknown, ", ")))
	}
}

// checkModule records whether a module is sent, and otherwise reports how to send it.
func (p *planner) checkModule(m *Module) {
	var flags []string
	for _, dir := range m.Dirs {
		flag := "--file " + shellword.Quote(p.toSend(dir))
		if isEnvironment(installation(dir)) && len(p.Paths) == 0 && !p.wantsAny {
			flag = "--python-env " + shellword.Quote(installation(dir))
		}
		if !p.sendsPath(dir) && !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	if len(flags) == 0 {
		m.Sent = len(m.Dirs) > 0
		return
	}
	m.Remedy = "add " + p.withProject(flags...)
	p.problemf("the script loads the module %s, which is not sent; %s", m.Name, m.Remedy)
}

// withProject completes and records a suggestion of --file. Alone, that gives an ordinary script no absolute path, and takes
// the working directory away from an sbatch script. The home directory is neither sent nor accepted as a project.
func (p *planner) withProject(flags ...string) string {
	text := strings.Join(flags, " ")
	switch inHome := p.holdsHome(p.request.Dir); {
	case p.request.Project, inHome && p.request.SamePaths:
		p.Flags = append(p.Flags, flags...)
		return text
	case inHome:
		return text + ", and submit the script as a project, from a directory of its own"
	}
	p.Flags = slices.Concat(p.Flags, flags, []string{"--project"})
	return text + " --project"
}

// holdsHome reports whether a directory is the user's home or above it.
func (p *planner) holdsHome(dir string) bool {
	return dir == "/" || strings.HasPrefix(filepath.Clean(p.getenv("HOME"))+"/", dir+"/")
}

func (p *planner) sendsAll(dirs []string) bool {
	return !slices.ContainsFunc(dirs, func(dir string) bool { return !p.sendsPath(dir) })
}

// sendsModule reports whether the job's environments, or those that its script lacks, stand for a module.
func (p *planner) sendsModule(module string) bool {
	name, _, _ := strings.Cut(module, "/")
	lower := strings.ToLower(name)
	hasEnvironment := p.wantsAny || len(p.Paths) > 0
	if hasEnvironment && (lower == "python" || condaModule.MatchString(lower)) {
		return true
	}
	return slices.ContainsFunc(p.Paths, func(prefix string) bool {
		packages, _ := filepath.Glob(filepath.Join(prefix, "conda-meta", lower+"-[0-9]*.json"))
		return len(packages) > 0 || exists(prefix, "bin", name) || exists(prefix, "bin", lower)
	})
}

// sendsPath reports whether a task will find a directory at its absolute path.
func (p *planner) sendsPath(dir string) bool {
	holds := func(sent string) bool { return strings.HasPrefix(dir+"/", p.abs(sent)+"/") }
	if p.request.Project && holds(".") {
		return true
	}
	return p.request.SamePaths && slices.ContainsFunc(slices.Concat(p.request.Files, p.Paths), holds)
}
