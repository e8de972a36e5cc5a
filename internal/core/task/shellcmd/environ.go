package shellcmd

import (
	"slices"
	"strings"
)

// Launcher is the name of a job's file that starts each of its commands. It is a script for sh,
// which prepares an environment and then executes its arguments. The command's own text, which
// users see in logs and reports, stays as it is.
const Launcher = ".meshnode-launcher"

// LookupEnv returns the value that a list of NAME=VALUE entries gives a variable. The last one wins.
func LookupEnv(env []string, name string) (value string, ok bool) {
	for _, e := range slices.Backward(env) {
		if key, value, _ := strings.Cut(e, "="); key == name {
			return value, true
		}
	}
	return "", false
}
