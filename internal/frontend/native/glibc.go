package native

import (
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/protocol"
)

// maxNamedWorkers bounds the nodes that a message names.
const maxNamedWorkers = 5

// neededGlibc returns N if a program needs its system's glibc in version 2.N or later, and otherwise 0.
func neededGlibc(f *elf.File) (minor int) {
	if !slices.ContainsFunc(f.Progs, isSystemLinker) {
		return 0
	}
	libraries, _ := f.DynamicVersionNeeds() // without versions, nothing is known
	for _, library := range libraries {
		for _, need := range library.Needs {
			if need.Flags&elf.VER_FLG_WEAK == 0 {
				minor = max(minor, minorAfter("GLIBC_", need.Dep))
			}
		}
	}
	return minor
}

// isSystemLinker reports whether a segment names the system's dynamic linker. Any other has its own C library.
func isSystemLinker(segment *elf.Prog) bool {
	const prefix = "/lib"
	if segment.Type != elf.PT_INTERP {
		return false
	}
	start, _ := io.ReadAll(io.LimitReader(segment.Open(), int64(len(prefix)))) // a short name does not match
	return string(start) == prefix
}

// minorAfter returns N if text continues with 2.N after a prefix, and otherwise 0.
func minorAfter(prefix, text string) (minor int) {
	if rest, ok := strings.CutPrefix(text, prefix); ok {
		_, _ = fmt.Sscanf(rest, "2.%d", &minor)
	}
	return minor
}

// glibc returns N if the worker is known to have glibc 2.N, and otherwise 0.
func (w Worker) glibc() int { return minorAfter("glibc-", labelValue(w.Labels, envspec.LibcLabel)) }

func (w Worker) isTooOldFor(p Program) bool { return 0 < w.glibc() && w.glibc() < p.Glibc }

// avoidOldGlibc excludes the workers whose C library is known to be too old for a program. A label cannot say "or
// later", so it names the others. It fails if no worker remains for the job's only command.
func (placed *Placement) avoidOldGlibc(p Program, workers []Worker) error {
	var old, others []string
	for _, w := range workers {
		switch {
		case w.isTooOldFor(p):
			old = append(old, fmt.Sprintf("%q has 2.%d", w.Name, w.glibc()))
		case !w.isUnknown():
			others = append(others, w.ID)
		}
	}

	text := fmt.Sprintf("%q needs glibc 2.%d, but node %s", p.Name, p.Glibc, quantity.JoinUpTo(old, ", ", maxNamedWorkers))
	const remedy = "link it statically, or build it in the job"
	switch {
	case len(old) == 0:
	case p.Alone && len(old) == len(workers):
		return cause.WithHint(errors.New(text), remedy)
	case len(others) == 0, len(others) > protocol.MaxLabels:
		placed.Warnings = append(placed.Warnings, text+"; choose other nodes with --on, "+remedy)
	default:
		placed.Nodes = others
		placed.Warnings = append(placed.Warnings, text+"; the job uses only the other present nodes")
	}
	return nil
}
