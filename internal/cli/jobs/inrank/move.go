package inrank

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/ranks/rankenv"
)

// variables maps the names of environment variables to their values.
type variables map[string]string

func currentVariables() variables { return parseVariables(strings.Join(os.Environ(), "\x00")) }

var (
	variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	// shellsOwn matches the variables that each shell sets for itself.
	shellsOwn = regexp.MustCompile(`^(_|PWD|OLDPWD|SHLVL|SHELL|SHELLOPTS|BASHOPTS|E?UID|PPID)$`)
)

// parseVariables parses NAME=VALUE pairs that zero bytes separate. It drops those that a shell cannot set.
func parseVariables(list string) variables {
	v := variables{}
	for pair := range strings.SplitSeq(list, "\x00") {
		if name, value, _ := strings.Cut(pair, "="); variableName.MatchString(name) {
			v[name] = value
		}
	}
	return v
}

// move translates a command from one rank to another. The variables that the script has changed go along, and all
// others are the target's. Paths into the directories that a node provides are replaced by the target's.
type move struct {
	from, to variables // the initial ones
	dirs     []replacement
}

type replacement struct{ from, to string }

// providedDirs are the variables that name those directories.
var providedDirs = []string{"PWD", "MESHNODE_DIR", "MESHNODE_PROGRAM", rankenv.DirVar, "VIRTUAL_ENV", "CONDA_PREFIX"}

func newMove(from, to variables) *move {
	m := &move{from: from, to: to}
	add := func(from, to string) {
		if len(from) > 1 && len(to) > 1 {
			m.dirs = append(m.dirs, replacement{from, to})
		}
	}
	names := providedDirs
	// Elsewhere they are the machine's, and a script may mean them literally.
	if from["MESHNODE_SANDBOX"] != "" || from[shellcmd.ImageVar] != "" {
		names = append(slices.Clip(names), "HOME", "TMPDIR")
	}
	for _, name := range names {
		add(from[name], to[name])
	}
	taskDir := func(v variables) string { return path.Dir(path.Dir(v[shellcmd.CheckpointVar])) }
	add(taskDir(from), taskDir(to))
	slices.SortStableFunc(m.dirs, func(a, b replacement) int { return cmp.Compare(len(b.from), len(a.from)) })
	return m
}

// paths translates the paths in a text.
func (m *move) paths(text string) string { return replacePaths(text, m.dirs) }

// replacePaths applies the first replacement that matches whole components at the start of each path.
func replacePaths(text string, dirs []replacement) string {
	var b strings.Builder
	for at := 0; at < len(text); {
		startsHere := func(r replacement) bool {
			return !isInName(text, at-1) && strings.HasPrefix(text[at:], r.from) && !isInName(text, at+len(r.from))
		}
		if i := slices.IndexFunc(dirs, startsHere); i >= 0 {
			b.WriteString(dirs[i].to)
			at += len(dirs[i].from)
		} else {
			b.WriteByte(text[at])
			at++
		}
	}
	return b.String()
}

// isInName reports whether a text has a byte at an index that usually belongs to a file's name.
func isInName(text string, at int) bool {
	return at >= 0 && at < len(text) && !strings.ContainsRune("/ \t\n:;,='\"()<>|&", rune(text[at]))
}

// setup returns the code that gives the target a caller's variables and directory.
func (m *move) setup(caller variables, dir string) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(m.from)) {
		if _, isKept := caller[name]; !isKept && !shellsOwn.MatchString(name) {
			b.WriteString("unset " + name + "\n")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(caller)) {
		initial, wasSet := m.from[name]
		if wasSet && initial == caller[name] || shellsOwn.MatchString(name) {
			continue
		}
		dirs := m.dirs
		if initial != "" && strings.HasSuffix(name, "PATH") { // the script has probably added to it
			dirs = slices.Insert(slices.Clone(dirs), 0, replacement{initial, m.to[name]})
		}
		b.WriteString("export " + name + "=" + quote(replacePaths(caller[name], dirs)) + "\n")
	}
	if caller["SLURM_TMPDIR"] != "" { // each node has its own
		b.WriteString(`mkdir -p "$SLURM_TMPDIR" 2>/dev/null || export SLURM_TMPDIR="${TMPDIR:-/tmp}"` + "\n")
	}
	const missing = `meshnode: ranks share no file system, so create the directory on rank $` + rankenv.IndexVar + ` too`
	fmt.Fprintf(&b, "cd %s || { echo \"%s\" >&2; exit %d; }\n", quote(m.paths(dir)), missing, enter.StatusFailure)
	return b.String()
}

// quote returns a word for any shell.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
