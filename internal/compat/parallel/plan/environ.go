package plan

import (
	"fmt"
	"os"
	"path"
	"slices"

	"github.com/meshnode/meshnode/internal/compat/parallel"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
)

// environ returns the commands' shell ("" for sh) and environment. The argument code is the shell
// code that will run. Exported bash functions that it mentions are included, and select bash.
func (o *Options) environ(code []string) (shell string, env []string, err error) {
	functions := parallel.ExportedFunctions(os.Environ())
	var variables, named []string
	for _, text := range jobenv.Split(o.Env) {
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
