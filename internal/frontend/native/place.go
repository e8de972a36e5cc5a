package native

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
)

// successors usually run the programs of an earlier platform too.
var successors = map[Platform]Platform{
	{"linux", "386"}:    {"linux", "amd64"},
	{"linux", "arm"}:    {"linux", "arm64"},
	{"darwin", "amd64"}: {"darwin", "arm64"},
}

// Worker is a node that suits a job in all other respects.
type Worker struct {
	ID, Name string
	Labels   []string // the automatic ones; none if the node has not reported yet
}

func (w Worker) platform() Platform {
	return Platform{labelValue(w.Labels, osLabel), labelValue(w.Labels, archLabel)}
}

func (w Worker) isUnknown() bool { return len(w.Labels) == 0 }

func (w Worker) isOn(p Platform) bool {
	own := w.platform()
	return own.OS == p.OS && (p.Arch == "" || own.Arch == p.Arch)
}

func labelValue(labels []string, prefix string) string {
	for _, label := range labels {
		if value, ok := strings.CutPrefix(label, prefix); ok {
			return value
		}
	}
	return ""
}

// Placement says where the programs of a job can run.
type Placement struct {
	Labels   []string // that the job must require too
	Nodes    []string // if not empty, the IDs of the only nodes that it may use
	Warnings []string
}

// Place restricts a job with the required labels to the platform of its programs. It fails if no worker can run the
// job's only command. It leaves a job alone that requires an architecture, because its workers may emulate another
// one, and a job with programs for several platforms, because it probably chooses among them.
func Place(programs []Program, required []string, workers []Worker) (Placement, error) {
	requiresArch := slices.ContainsFunc(workers, func(w Worker) bool { return slices.Contains(required, archLabel+w.platform().Arch) })
	if len(programs) == 0 || requiresArch {
		return Placement{}, nil
	}
	program := programs[0]
	if slices.ContainsFunc(programs, func(p Program) bool { return p.Platform != program.Platform }) {
		return Placement{}, nil
	}

	known := slices.DeleteFunc(slices.Clone(workers), Worker.isUnknown)
	mayAppear := len(known) == 0 || len(known) < len(workers)
	platform, exists := choose(program.Platform, known)
	switch {
	case exists, mayAppear && program.Alone:
	case len(known) == 0:
		return Placement{}, nil
	default:
		return refuse(program, known)
	}

	var placed Placement
	placed.Labels = slices.DeleteFunc(platform.labels(), func(label string) bool { return slices.Contains(required, label) })
	others := slices.DeleteFunc(known, func(w Worker) bool { return w.isOn(platform) })
	if len(others) > 0 {
		text := fmt.Sprintf("%q is built for %s, so the job does not use the nodes with %s", program.Name, program.Platform, platformsOf(others))
		placed.Warnings = append(placed.Warnings, text)
	}
	if slices.Contains(required, protocol.LabelImages) { // an image has its own C library
		return placed, nil
	}

	chosen := slices.DeleteFunc(slices.Clone(workers), func(w Worker) bool { return !w.isOn(platform) && !w.isUnknown() })
	newest := slices.MaxFunc(programs, func(a, b Program) int { return cmp.Compare(a.Glibc, b.Glibc) })
	err := placed.avoidOldGlibc(newest, chosen)
	return placed, err
}

// choose returns the platform for a program, and reports whether a worker has it.
func choose(builtFor Platform, workers []Worker) (Platform, bool) {
	candidates := []Platform{builtFor}
	if next, ok := successors[builtFor]; ok {
		candidates = append(candidates, next)
	}
	for _, p := range candidates {
		if slices.ContainsFunc(workers, func(w Worker) bool { return w.isOn(p) }) {
			return p, true
		}
	}
	return builtFor, false
}

// refuse answers for a program that none of the workers can run.
func refuse(p Program, workers []Worker) (Placement, error) {
	text := fmt.Sprintf("%q is built for the platform %s, but the job's nodes have %s", p.Name, p.Platform, platformsOf(workers))
	if !p.Alone {
		return Placement{Warnings: []string{text + "; it runs only if the job rebuilds it"}}, nil
	}
	hint := "build it for them, here or in the job; if they can emulate its processor, add --require label=" + archLabel + workers[0].platform().Arch
	return Placement{}, cause.WithHint(errors.New(text), hint)
}

func platformsOf(workers []Worker) string {
	var names []string
	for _, w := range workers {
		names = append(names, w.platform().String())
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " and ")
}
