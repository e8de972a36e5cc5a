// Package jobenv parses and validates the environment variables that a user passes to a job, and
// selects those that a script inherits from the user's shell.
//
// All functions are safe for concurrent use.
package jobenv

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
)

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// givenName also matches names such as discovery.type, with which images are configured.
var givenName = regexp.MustCompile(`^[A-Za-z_][\w.-]*$`)

// everything is the name with which --env asks for all variables, as in GNU parallel.
const everything = "_"

// Split replaces each value of --env that is a list of names, such as A,B, with those names. It reports whether _ is
// among them, and leaves that name out.
func Split(given []string) (values []string, all bool) {
	for _, text := range given {
		if strings.Contains(text, "=") {
			values = append(values, text)
			continue
		}
		for name := range strings.SplitSeq(text, ",") {
			if name == everything {
				all = true
			} else {
				values = append(values, name)
			}
		}
	}
	return values, all
}

// Parse converts the values of --env to NAME=VALUE pairs. It calls lookup for a name without
// a value.
func Parse(given []string, lookup func(string) (string, bool)) ([]string, error) {
	var env []string
	seen, size := map[string]bool{}, 0
	for _, text := range given {
		name, value, has := strings.Cut(text, "=")
		switch {
		case !givenName.MatchString(name):
			return nil, fmt.Errorf("--env must be NAME=VALUE or NAME, with a name of letters, digits and _ . -, not %q", text)
		case seen[name]:
			return nil, fmt.Errorf("--env names %s twice", name)
		case strings.HasPrefix(name, "MESHNODE_"):
			return nil, fmt.Errorf("--env cannot set %s: names that start with MESHNODE_ are reserved", name)
		}
		if !has {
			if value, has = lookup(name); !has {
				return nil, fmt.Errorf("--env %s: the variable is not set; use --env %s=VALUE", name, name)
			}
		}
		seen[name] = true
		env = append(env, name+"="+value)
		size += len(name) + 1 + len(value)
	}
	if len(env) > protocol.MaxEnv || size > protocol.MaxEnvBytes {
		return nil, fmt.Errorf("--env: %d variables with %s exceed the limit of %d with %s; send larger data with --file",
			len(env), quantity.FormatBytes(int64(size)), protocol.MaxEnv, quantity.FormatBytes(protocol.MaxEnvBytes))
	}
	return env, nil
}

// Names returns the sorted names of NAME=VALUE pairs.
func Names(pairs []string) (names []string) {
	for _, pair := range pairs {
		name, _, _ := strings.Cut(pair, "=")
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
