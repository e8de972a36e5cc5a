package rules

import (
	"slices"
	"strings"
	"testing"
)

// layers lists the directories of the module from the lowest layer to the highest. A package belongs to
// the longest directory that contains it. It may import its own layer and lower ones. The core thus imports
// neither a feature nor compat.
var layers = [][]string{
	{ // what storage and scheduler need
		"protocol", "python",
		"internal/base/backoff", "internal/base/cgroup", "internal/base/disk", "internal/base/filetree", "internal/base/iofs",
		"internal/base/lifetime", "internal/base/localfile", "internal/base/proc", "internal/base/quantity", "internal/base/sockdiag",
		"internal/base/socketpath", "internal/base/tailproof",
		"internal/core/data/car", "internal/core/data/dag", "internal/core/data/extent", "internal/core/data/split",
		"internal/core/data/unixfs", "internal/core/task/csvfile", "internal/core/task/record",
	},
	{"storage", "scheduler"},
	{"api", "internal/base", "internal/testkit"},
	{"internal/core/net"},
	{"internal/core/data", "internal/core/task"},
	{"internal/core/job"},
	{"internal/core/pool"},
	{"internal/core", "node/lite", "node/call"},
	{"internal/feature"},
	{"internal/compat/ipfs"},
	{"node"},
	{"internal/server", "internal/frontend", "internal/compat", "internal/compat/ipfs/gateway", "internal/feature/tree/taskmount"},
	{"testnet", "node/dataset", "node/metrics", "node/pool", "node/script", "node/socket", "examples"},
	{"internal/cli"}, // a leaf: only programs may import it
	{"cmd", "bench"},
}

// layerOf returns the index of a package's layer, or -1 if it has none.
func layerOf(dir string) int {
	layer, longest := -1, 0
	for i, directories := range layers {
		for _, directory := range directories {
			if under(dir, directory) && len(directory) > longest {
				layer, longest = i, len(directory)
			}
		}
	}
	return layer
}

func TestImportsPointDown(t *testing.T) {
	for _, s := range sources(t) {
		layer := layerOf(s.dir())
		if layer < 0 {
			t.Errorf("%s belongs to no layer; add its folder to layers", s.name)
		}
		if layer < 0 || s.isTest() || s.sharedByTests() || s.alone() { // these may use any layer
			continue
		}
		for _, path := range s.imports() {
			dir, ours := strings.CutPrefix(path, module+"/")
			switch {
			case !ours:
			case layerOf(dir) > layer:
				t.Errorf("%s imports %s, which is in a higher layer", s.name, dir)
			case under(s.dir(), "internal/feature") && under(dir, "internal/compat"):
				t.Errorf("%s imports %s: a feature must not depend on the imitation of another tool", s.name, dir)
			case under(s.dir(), "examples") && !under(dir, "examples", "node", "api", "protocol"):
				t.Errorf("%s imports %s: an example may use only node, api and protocol, as a user's program would", s.name, dir)
			case under(s.dir(), "storage") && under(dir, "scheduler"), under(s.dir(), "scheduler") && under(dir, "storage"):
				t.Errorf("%s imports %s: storage and scheduler must be independent", s.name, dir)
			}
		}
	}
}

// TestTestHelpersStayInTests checks that only tests import test helpers.
func TestTestHelpersStayInTests(t *testing.T) {
	for _, s := range sources(t) {
		if s.isTest() || s.sharedByTests() {
			continue
		}
		for _, path := range s.imports() {
			if under(path, module) && forTests(path) {
				t.Errorf("%s imports %s, which is for tests only", s.name, path)
			}
		}
	}
}

// TestProtocolDoesNoIO checks that messages can be encoded and verified without any I/O.
func TestProtocolDoesNoIO(t *testing.T) {
	for _, s := range sources(t) {
		if s.dir() != "protocol" || s.isTest() {
			continue
		}
		for _, path := range s.imports() {
			if under(path, "os", "net", "log", "context", "syscall") {
				t.Errorf("%s imports %s: protocol does no input or output", s.name, path)
			}
		}
	}
}

// under reports whether path is one of the packages or below one.
func under(path string, packages ...string) bool {
	for _, p := range packages {
		if path == p || strings.HasPrefix(path, p+"/") {
			return true
		}
	}
	return false
}

// TestPropertiesAreSeeded checks that property tests generate the same cases in every run.
func TestPropertiesAreSeeded(t *testing.T) {
	const rapid, seeds = "pgregory.net/rapid", module + "/internal/testkit/needs/needstest"
	properties, seeded := map[string]bool{}, map[string]bool{}
	for _, s := range sources(t) {
		if s.isTest() {
			properties[s.dir()] = properties[s.dir()] || slices.Contains(s.imports(), rapid)
			seeded[s.dir()] = seeded[s.dir()] || slices.Contains(s.imports(), seeds)
		}
	}
	for dir, has := range properties {
		if has && !seeded[dir] {
			t.Errorf("%s: a test file has to import %s for its effect: the package has property tests", dir, seeds)
		}
	}
}

// TestModelStandsAlone checks that what the drawn tests expect owes nothing to the product's code.
func TestModelStandsAlone(t *testing.T) {
	const drawn = "internal/testkit/drawn"
	for _, s := range sources(t) {
		if !under(s.dir(), drawn) || s.dir() == drawn {
			continue
		}
		for _, path := range s.imports() {
			if under(path, module) && !under(path, module+"/"+drawn) {
				t.Errorf("%s imports %s: the model and its player must not use the product's code", s.name, path)
			}
		}
	}
}
