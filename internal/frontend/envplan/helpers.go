package envplan

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

// The text of a job does not show which recipes of a Makefile run, or which helpers a loop calls. What those
// activate therefore selects no environment, but the task must check it.

const (
	// maxSearched bounds the entries among which helpers are searched. The outer ones come first.
	maxSearched = 5000
	// maxHelper is the size from which a file counts as data.
	maxHelper = 128 << 10
)

var (
	// helperRunners are the programs that run the shell code of other files.
	helperRunners = strings.Fields("make gmake just bash sh xargs parallel find timeout eval")
	helperName    = regexp.MustCompile(`(?i)^([^.]+|.+\.(sh|bash|mk|slurm|sbatch))$`)
	setUpCommand  = regexp.MustCompile(`(?m)^[^#\n]*(bin/activate\b|\bactivate[ \t]+[\w$"'/.~]|\bmodule[ \t]+(load|add)\b)`)
	moduleProbe   = regexp.MustCompile(`\b(command|type|which|hash|declare)[ \t]+(-\w+[ \t]+)?module\b`)
)

// mayRunHelper reports whether a program can be a local script, or run one.
func mayRunHelper(program string) bool {
	return strings.Contains(program, "/") || strings.Contains(program, shelltext.Unknown) || slices.Contains(helperRunners, program)
}

// checkHelpers gives the task the commands that set up environments, if a file that is sent may need them.
func (p *planner) checkHelpers() {
	if p.Shell.Commands || !slices.ContainsFunc(p.script.programs, mayRunHelper) {
		return
	}
	queue := p.sentRoots()
	for i := 0; i < min(len(queue), maxSearched); i++ {
		path := queue[i]
		info, err := os.Stat(path)
		switch {
		case err != nil:
		case info.IsDir():
			if len(queue) < maxSearched && !isEnvironment(path) && !p.holdsHome(path) {
				queue = append(queue, p.visibleEntries(path)...)
			}
		case info.Size() < maxHelper && helperName.MatchString(filepath.Base(path)):
			p.checkHelper(shelltext.ReadFile(path))
		}
	}
}

func (p *planner) checkHelper(code string) {
	mayMatch := strings.Contains(code, "activate") || strings.Contains(code, "module") // far cheaper than the pattern
	if mayMatch && setUpCommand.MatchString(code) {
		p.Shell.Commands = true
		p.Shell.OptionalModules = p.Shell.OptionalModules || moduleProbe.MatchString(code)
	}
}

// sentRoots returns the local files and directories that the job gets.
func (p *planner) sentRoots() (paths []string) {
	r := p.request
	if r.Project || r.Slurm && len(r.Files) == 0 {
		paths = append(paths, r.Dir)
	}
	for _, name := range r.Files {
		matches, _ := filepath.Glob(p.abs(name)) // sending it reports a malformed pattern
		paths = append(paths, matches...)
	}
	for _, word := range r.Words {
		if info, err := os.Stat(p.abs(word)); err == nil && !info.IsDir() {
			paths = append(paths, p.abs(word))
		}
	}
	return paths
}

func (p *planner) visibleEntries(dir string) (paths []string) {
	entries, _ := p.request.Listing.First(dir, maxSearched) // sending it reports the error
	for _, e := range entries {
		if !strings.HasPrefix(e.Name, ".") {
			paths = append(paths, filepath.Join(dir, e.Name))
		}
	}
	return paths
}
