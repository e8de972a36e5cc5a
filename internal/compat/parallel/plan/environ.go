package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/compat/parallel"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
)

// environ returns the commands' shell ("" for sh) and environment. The argument code is the shell
// code that will run. Exported bash functions that it mentions are included, and select bash.
func (o *Options) environ(code []string) (shell string, env []string, err error) {
	functions := parallel.ExportedFunctions(os.Environ())
	var variables, named []string
	given, _ := jobenv.Split(o.Env)
	for _, text := range given {
		_, isFunction := functions[text]
		if isFunction {
			named = append(named, text)
		}
		if _, isVariable := os.LookupEnv(text); isVariable || !isFunction {
			variables = append(variables, text)
		}
	}
	if env, err = jobenv.Parse(variables, os.LookupEnv); err != nil {
		return "", nil, err
	}
	// Only the name is sent, because the shell may be installed elsewhere on other machines.
	switch shell = path.Base(o.Shell); {
	case o.Shell == "" || shell == "bash":
		if used := functions.Environ(slices.Concat(named, code)...); len(used) > 0 {
			return "bash", append(env, used...), nil
		}
	case len(named) > 0:
		return "", nil, fmt.Errorf("--env %s names a bash function, which %s cannot run; use --shell bash", named[0], shell)
	}
	if o.Shell == "" || shell == "sh" {
		shell = ""
	}
	return shell, env, nil
}

// AllVariables reports whether the user has asked for all variables, with --env _ or --project=all.
func (o *Options) AllVariables() bool {
	_, all := jobenv.Split(o.Env)
	return all || o.ProjectAll
}

// contextEnv returns the variables that are part of every bundle.Packed.Identity.
func (p *Plan) contextEnv() []string {
	env := slices.Concat(p.SealedEnv, p.Env)
	_, all := jobenv.Split(p.Options.Env)
	if value, isSet := os.LookupEnv("_"); all && isSet { // as in the job logs of releases in which --env _ sent only that
		env = append(env, "_="+value)
	}
	return env
}

// Functions returns the definitions of the exported functions that the commands get, as shell code.
func (p *Plan) Functions() string { return parallel.ExportedFunctions(p.Env).Code() }

// Code returns the shell code that may name variables. It is complete once OnBundle is called.
func (p *Plan) Code() string {
	return p.Functions() + strings.Join(p.Words, " ") + "\n" + p.argumentCode
}

// codeWithVariables returns the arguments that may read a variable if a shell runs them, one on each line.
func codeWithVariables(records []parallel.Record) string {
	var code strings.Builder
	for _, record := range records {
		text := strings.Join(record, " ")
		if strings.Contains(text, "$") || strings.Contains(strings.ToLower(text), "env") {
			code.WriteString(text + "\n")
		}
	}
	return code.String()
}

// Inherit gives the commands sealed variables that their bundle does not know of.
func (p *Plan) Inherit(env []string) {
	p.SealedEnv = env
	p.inherited = slices.Sorted(slices.Values(env))
}

// Identity returns what a job log records for a command. It covers the variables of Inherit.
func (p *Plan) Identity(j *Job) string {
	if len(p.inherited) == 0 {
		return j.Packed.Identity
	}
	sum := sha256.Sum256([]byte(j.Packed.Identity + "\x00" + strings.Join(p.inherited, "\x00")))
	return hex.EncodeToString(sum[:])[:len(j.Packed.Identity)]
}
