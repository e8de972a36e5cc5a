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
	"github.com/meshnode/meshnode/internal/exec/envspec"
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

// checkGlibc warns of the workers whose C library is known to be too old for a program. It fails if that is all of
// them, and the job starts with the program.
func checkGlibc(p Program, workers []Worker) (warnings []string, err error) {
	var old []string
	for _, w := range workers {
		if has := minorAfter("glibc-", labelValue(w.Labels, envspec.LibcLabel)); 0 < has && has < p.Glibc {
			old = append(old, fmt.Sprintf("%q has 2.%d", w.Name, has))
		}
	}
	if len(old) == 0 {
		return nil, nil
	}

	text := fmt.Sprintf("%q needs glibc 2.%d, but node %s", p.Name, p.Glibc, quantity.JoinUpTo(old, ", ", maxNamedWorkers))
	const remedy = "link it statically, build it in the job, or use --image"
	if p.First && len(old) == len(workers) {
		return nil, cause.WithHint(errors.New(text), remedy)
	}
	return []string{text + "; choose other nodes with --on, " + remedy}, nil
}
