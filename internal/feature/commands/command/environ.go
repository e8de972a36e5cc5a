package command

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// threadVars set the number of threads that OpenMP and the common numeric libraries start. Each
// library prefers its own variable and falls back to OMP_NUM_THREADS.
var threadVars = []string{
	"OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "BLIS_NUM_THREADS",
	"VECLIB_MAXIMUM_THREADS", "NUMBA_NUM_THREADS", "NUMEXPR_NUM_THREADS",
}

// commandEnv returns the environment of a command. If a name appears twice, the last value wins.
func commandEnv(t *task) []string {
	path := cmp.Or(os.Getenv("PATH"), sandbox.DefaultPath)
	if t.Image != nil {
		path = t.Image.searchPath()
	} else if t.Sandbox != nil {
		path = t.Sandbox.Path
	}
	if t.Single != nil && t.Single.InPath {
		path = t.Dir + ":" + path
	}
	env := []string{"PATH=" + path, "HOME=" + t.Dir, shellcmd.DefaultLocale}
	// These libraries would otherwise start a thread per core in every task.
	// A default for any of them would override the user's OMP_NUM_THREADS.
	if _, set := shellcmd.LookupEnv(t.Env, "OMP_NUM_THREADS"); !set {
		for _, name := range threadVars {
			env = append(env, name+"="+strconv.Itoa(max(1, t.Slots)))
		}
	}
	env = append(env, t.Network.Env...)
	if _, choosesUCX := shellcmd.LookupEnv(t.Env, "UCX_TLS"); choosesUCX {
		env = slices.DeleteFunc(env, func(pair string) bool { return pair == withoutUCX })
	}
	env = append(env, t.Env...)
	if _, set := shellcmd.LookupEnv(t.Env, "HOME"); set {
		env = append(env, subprocess.DirVar+"="+t.Dir)
	}
	if t.network.Local != 0 {
		env = append(env, attach.PortVar+"="+strconv.Itoa(t.network.Local))
	}
	if t.isScript() {
		env = append(env, shellcmd.CheckpointVar+"="+filepath.Join(t.Dir, shellcmd.CheckpointPath))
	}
	return env
}

// dottedVariable matches a variable such as discovery.type, which some versions of sh drop from the environment.
var dottedVariable = regexp.MustCompile(`^\w+[.-][\w.-]*=`)

// exportedFunction matches a function that bash has exported, which those versions of sh drop too.
var exportedFunction = regexp.MustCompile(`^BASH_FUNC_[^=]+%%=`)

// dottedPrefix returns the words that pass the task's dotted variables to a program that sh starts, or nil.
func (t *task) dottedPrefix(program string) []string {
	return t.envPrefix(program, t.Env, dottedVariable)
}

// envPrefix is like dottedPrefix for those of some variables that match a pattern.
func (t *task) envPrefix(program string, variables []string, dropped *regexp.Regexp) []string {
	var passed []string
	for _, variable := range variables {
		if dropped.MatchString(variable) {
			passed = append(passed, variable)
		}
	}
	if passed == nil || strings.Contains(program, "=") {
		return nil
	}
	env, err := t.Image.FindShell("env")
	if err != nil {
		return nil
	}
	return append([]string{env}, passed...)
}

// keepDotted adds dottedPrefix to shell code that only runs one program. It returns other code as it is.
func (t *task) keepDotted(text string) string {
	if !slices.ContainsFunc(t.Env, dottedVariable.MatchString) {
		return text
	}
	words := plainWords(text)
	if words == nil || !isProgramName(words[0]) {
		return text
	}
	return "exec " + shellCode("", append(t.dottedPrefix(words[0]), words...))
}
