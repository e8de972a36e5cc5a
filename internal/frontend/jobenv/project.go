package jobenv

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
)

var (
	// searchPath matches the variables that describe a machine, unless they lead only into the project.
	searchPath = anyOf(`PYTHONPATH PERL5LIB R_LIBS* LD_LIBRARY_PATH`)
)

// suitsProject reports whether a variable means the same in a copy of the working directory on another machine.
func suitsProject(name, value string) bool {
	if !searchPath.MatchString(name) {
		return !describesMachine(name)
	}
	here, err := os.Getwd()
	isOutside := func(dir string) bool {
		dir = filepath.Clean(dir)
		return dir != here && !filepath.IsLocal(strings.TrimPrefix(dir, here+"/"))
	}
	return err == nil && !slices.ContainsFunc(filepath.SplitList(value), isOutside)
}

func mayHoldCredential(name, value string) bool { return secret.MayHoldCredential(name + "=" + value) }

// addOrdinary seals those of some variables that are set, suit a project, and are no credentials.
func (h *heir) addOrdinary(names []string) {
	before := len(h.sealed)
	for _, name := range names {
		value, isSet := h.local[name]
		isOrdinary := suitsProject(name, value) && !mayHoldCredential(name, value)
		if isSet && isOrdinary && !h.taken[name] {
			h.add(name, value)
		}
	}
	h.noteSealed(before, "your variables")
}

// noteLeftOut records the variables that the job does not have.
func (h *heir) noteLeftOut() {
	var ordinary, paths, credentials []string
	for _, name := range slices.Sorted(maps.Keys(h.local)) {
		switch value := h.local[name]; {
		case h.taken[name]:
		case !suitsProject(name, value):
			if searchPath.MatchString(name) {
				paths = append(paths, name)
			}
		case mayHoldCredential(name, value):
			credentials = append(credentials, name)
		default:
			ordinary = append(ordinary, name)
		}
	}
	// A long list is cut, and the names that people type are shorter than those that tools set.
	slices.SortStableFunc(ordinary, func(a, b string) int { return len(a) - len(b) })
	h.LeftOut = h.LeftOut.With(protocol.OmitVariables, ordinary).
		With(protocol.OmitSearchPaths, paths).
		With(protocol.OmitCredentialVariables, credentials)
}
