package script

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/native"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
)

// shellCode returns the job's script or command, or "" if it is not for a shell.
func (o *Options) shellCode() string {
	switch {
	case len(o.Words) == 0, o.EntryPoint && o.IsCommand:
		return ""
	case !o.IsCommand:
		return shelltext.ReadFile(o.Words[0])
	case len(o.Words) == 1:
		return o.Words[0]
	}
	return ""
}

// Native describes the job for the search for its compiled programs.
func (o *Options) Native() native.Job {
	job := native.Job{Code: o.shellCode(), Files: o.Files, Project: o.Project, ProjectAll: o.ProjectAll}
	if len(o.Words) == 0 || o.EntryPoint {
		return job
	}

	words := slices.Clone(o.Words)
	switch {
	case !o.IsCommand:
		job.Files = slices.Concat(o.Files, o.Words[:1])
		if !strings.Contains(words[0], "/") {
			words[0] = "./" + words[0]
		}
	case !o.Project && o.Workdir == "": // see addArguments
		job.Files = slices.Concat(o.Files, slices.DeleteFunc(slices.Clone(words), path.IsAbs))
	}
	job.Code = cmp.Or(job.Code, o.commandText(words))
	return job
}

// mentions returns the paths that a job's script and its arguments name. Relative arguments are left to describe
// and warnUnsent.
func (o *Options) mentions() []shelltext.Mention {
	if o.Workdir != "" { // they are the worker's
		return nil
	}
	found := shelltext.Parse(o.shellCode()).Paths(shelltext.Context{Lookup: o.lookup, Read: readHelper})
	for _, word := range o.Words[1:] {
		if _, value, assigns := strings.Cut(word, "="); assigns {
			word = value
		}
		if word = path.Clean(word); path.IsAbs(word) {
			found = append(found, shelltext.Mention{Path: word})
		} else {
			found = slices.DeleteFunc(found, func(m shelltext.Mention) bool { return m.Path == word })
		}
	}
	return found
}

// readHelper returns the shell code of a local script that another one runs, or "".
func readHelper(name string) string {
	if local := withHome(name); !isProvided(local) {
		return shelltext.ReadFile(local)
	}
	return ""
}

// lookup returns a positional parameter of the script, or a variable that it gets or that the user means it to get.
func (o *Options) lookup(name string) (string, bool) {
	if n, err := strconv.Atoi(name); err == nil && n > 0 && n < len(o.Words) {
		return o.Words[n], true
	}
	for _, pair := range slices.Concat(o.Spec.Env, o.Spec.SealedEnv) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value, true
		}
	}
	if name == "TMPDIR" || !o.Project && !o.Slurm {
		return "", false
	}
	return os.LookupEnv(name)
}

func startsAtHome(name string) bool { return name == "~" || strings.HasPrefix(name, "~/") }

// withHome replaces a leading ~ with the user's home directory.
func withHome(name string) string {
	if startsAtHome(name) {
		return path.Join(os.Getenv("HOME"), name[1:])
	}
	return name
}
