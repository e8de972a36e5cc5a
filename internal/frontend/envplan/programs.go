package envplan

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/shellword"
)

var (
	// systemDir matches the directories in PATH whose programs a node should have itself.
	systemDir = regexp.MustCompile(`^/(usr/(local/)?)?s?bin$|^/(usr/lib\w*|snap|nix|run|opt/homebrew)/`)
	// notAFile matches the programs that sending a directory does not provide.
	notAFile = regexp.MustCompile(`^(python|pip)[\d.]*$|^meshnode$`)
)

// checkPrograms handles the programs that an sbatch script would find through the submitter's PATH, such as those
// of a module that is loaded already. Their directories join the task's PATH if they are sent.
func (p *planner) checkPrograms(wants []want) {
	if !p.request.Slurm {
		return
	}
	provided := slices.Clone(p.Paths)
	for _, w := range wants {
		provided = append(provided, w.source)
	}
	for _, m := range p.Shell.Modules {
		for _, dir := range m.Dirs {
			provided = append(provided, installation(dir))
		}
	}
	var reported []string
	for _, name := range p.script.plainPrograms {
		dir := p.ownDirectory(name)
		isProvided := slices.ContainsFunc(provided, func(prefix string) bool { return prefix != "" && exists(prefix, "bin", name) })
		if dir == "" || isProvided || slices.Contains(p.Shell.Path, dir) {
			continue
		}
		send := p.toSend(dir)
		if send == dir {
			send = filepath.Join(dir, name)
		}
		switch {
		case p.sendsPath(filepath.Join(dir, name)):
			p.Shell.Path = append(p.Shell.Path, dir)
		case !slices.Contains(reported, send):
			reported = append(reported, send)
			p.problemf("the script runs %s, which is in your PATH but is not sent; add %s", name, p.withProject("--file "+shellword.Quote(send)))
		}
	}
}

// ownDirectory returns the directory in which PATH has a program. It returns "" if that belongs to the system, to
// Slurm or to an environment.
func (p *planner) ownDirectory(name string) string {
	dirs := filepath.SplitList(p.getenv("PATH"))
	at := slices.IndexFunc(dirs, func(dir string) bool { return filepath.IsAbs(dir) && exists(dir, name) })
	isName := name != "" && !strings.Contains(name, "/")
	if at < 0 || !isName || notAFile.MatchString(name) {
		return ""
	}
	dir := filepath.Clean(dirs[at])
	if systemDir.MatchString(dir) || exists(dir, "sbatch") || isEnvironment(filepath.Dir(dir)) {
		return ""
	}
	return dir
}

// toSend returns the installation that a directory belongs to, unless that holds the user's other files too.
func (p *planner) toSend(dir string) string {
	root := installation(dir)
	isHidden := strings.HasPrefix(filepath.Base(root), ".") // such as ~/.cargo, which has credentials
	if p.holdsHome(root) || isHidden {
		return dir
	}
	return root
}
