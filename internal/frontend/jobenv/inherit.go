package jobenv

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
	"github.com/meshnode/meshnode/protocol"
)

// maxListed bounds the names in a note about variables that the script does not name.
const maxListed = 8

// Scope says which of the submitter's variables a script inherits. No scope includes those that
// describe a machine.
type Scope int

const (
	// Named selects the variables that the script names.
	Named Scope = iota
	// All adds the others, except for credentials.
	All
	// None selects nothing.
	None
)

// Export selects variables as sbatch's --export does.
type Export struct {
	Scope Scope
	Items []string // NAME or NAME=VALUE, which apply in any scope
	// InImage means that the job's image may set the variables that describe a machine.
	InImage bool
	// ProjectAll selects all variables but the credentials, and seals them. It yields to None and to Items.
	ProjectAll bool
	// Plain is like ProjectAll, but selects only the variables that the script names. It yields to ProjectAll.
	Plain bool
}

// Report describes what Inherit has done. It contains no values.
type Report struct {
	Notes    []string
	Sealed   []string // like Notes, about what went to SealedEnv
	Problems []string // each is a reason why the script may compute something else than it does here
	Withheld []string // the variables that only a wider scope than Named would send
	// LeftOut has all that are not sent, except for those that a worker has its own values for.
	LeftOut protocol.LeftOut
	Flags   []string // those of submit that solve some of Problems

	missed []string // the credentials that the script uses, and that are not sent
}

// Err returns an error if the job must not run, because its script uses a credential that the user has not named.
func (r Report) Err() error {
	if len(r.missed) == 0 {
		return nil
	}
	name := r.missed[0]
	return cause.WithHint(fmt.Errorf("the script uses $%s, and a credential is sent only if you name it", strings.Join(r.missed, ", $")),
		fmt.Sprintf("add --env %[1]s, or run meshnode secret set %[1]s and add --secret %[1]s; to run without it, use env -u %[1]s", name))
}

// heir collects the variables of one job.
type heir struct {
	Report
	spec   *api.JobSpec
	local  map[string]string
	taken  map[string]bool // the names that the job has
	sealed []string        // names that were added to SealedEnv
}

// Inherit adds variables of environ to a job's SealedEnv, except for those that it has already.
func Inherit(spec *api.JobSpec, script string, export Export, environ []string) Report {
	h := &heir{spec: spec, local: map[string]string{}, taken: map[string]bool{}}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		if pair == "LC_CTYPE=UTF-8" { // only macOS has a locale of that name
			value = "C.UTF-8"
		}
		isNeedless := shellcmd.IsLocaleVar(name) && (export.InImage || pair == shellcmd.DefaultLocale) // an image has its own
		if variableName.MatchString(name) && (!isNeedless || slices.Contains(export.Items, name)) {
			h.local[name] = value
		}
	}
	for _, pair := range slices.Concat(spec.Env, spec.Secrets) {
		name, _, _ := strings.Cut(pair, "=")
		h.taken[name] = true
	}
	for _, item := range slices.Backward(export.Items) { // the last one wins
		h.addItem(item, export.Scope)
	}
	named := h.addNamed(script, export)
	h.noteSealed(0, "these variables")
	switch {
	case export.Scope == None:
		return h.Report
	case export.ProjectAll:
		h.addOrdinary(slices.Sorted(maps.Keys(h.local)))
	case export.Plain:
		h.addOrdinary(named)
	default:
		h.addRest(export.Scope)
	}
	h.noteLeftOut()
	return h.Report
}

func (h *heir) notef(format string, args ...any) {
	h.Notes = append(h.Notes, fmt.Sprintf(format, args...))
}

func (h *heir) problemf(format string, args ...any) {
	h.Problems = append(h.Problems, fmt.Sprintf(format, args...))
}

// add gives the job a variable.
func (h *heir) add(name, value string) {
	pair := name + "=" + value
	h.taken[name] = true
	if err := protocol.CheckSealedEnv([]string{pair}); err != nil {
		h.problemf("$%s is not sent: %v", name, err)
		return
	}
	h.spec.SealedEnv = append(slices.Clip(h.spec.SealedEnv), pair)
	h.sealed = append(h.sealed, name)
}

// noteSealed names the variables that were added after the first few.
func (h *heir) noteSealed(skipped int, what string) {
	if added := h.sealed[skipped:]; len(added) > 0 {
		h.Sealed = append(h.Sealed, "sending "+what+" sealed, so that only the job's workers can read them: "+ListNames(added))
	}
}

func (h *heir) addItem(item string, scope Scope) {
	name, value, hasValue := strings.Cut(item, "=")
	local, isSet := h.local[name]
	switch err := protocol.CheckSecretName(name); {
	case h.taken[name]:
	case err != nil:
		h.problemf("an item of --export is ignored, because it is not NAME or NAME=VALUE, or its name starts with MESHNODE_")
	case hasValue:
		if scope == All && isSet && local != value {
			h.notef("--export sets %s, so the value that it has here is not sent", name)
		}
		h.add(name, value)
	case isSet:
		h.add(name, local)
	default:
		h.problemf("--export names %s, which is not set", name)
	}
}

// lookUp matches the ways in which Python, R, Julia, Perl and printenv read a variable.
var lookUp = regexp.MustCompile(`\b(?:environ(?:\.get)?|getenv|ENV|printenv)[ ({\["']+(\w+)`)

// addNamed applies the rules for the variables that a script names, and returns their names.
func (h *heir) addNamed(script string, export Export) []string {
	code, scope := shelltext.Parse(script), export.Scope
	names, neverSet := code.Reads(), code.Inherited()
	for _, m := range lookUp.FindAllStringSubmatch(script, -1) {
		names = append(names, m[1])
	}
	slices.Sort(names)
	names = slices.Compact(names)
	isFiltered := scope != None && (export.ProjectAll || export.Plain)
	for _, name := range names {
		value, isSet := h.local[name]
		needed := slices.Contains(neverSet, name)
		switch {
		case !isSet || h.taken[name] || provided.MatchString(name):
		case isFiltered && suitsProject(name, value): // addOrdinary decides
			if mayHoldCredential(name, value) {
				h.missed = append(h.missed, name)
			}
		case scope != None && !describesMachine(name):
			h.add(name, value)
		case !needed || export.InImage:
		case scope != None:
			h.problemf("the script uses $%[1]s, which describes this machine and is not sent; add --env %[1]s", name)
			h.Flags = append(h.Flags, "--env "+name)
		case !secret.IsCredential(name + "=" + value):
			// Under Slurm, a login profile would still set it.
			h.notef("the script uses $%[1]s, which its --export leaves out; if your login profile sets it, add --env %[1]s", name)
		}
	}
	return names
}

func (h *heir) addRest(scope Scope) {
	var credentials []string
	before := len(h.sealed)
	for _, name := range slices.Sorted(maps.Keys(h.local)) {
		switch value := h.local[name]; {
		case h.taken[name] || describesMachine(name):
		case scope == Named:
			h.Withheld = append(h.Withheld, name)
		case mayHoldCredential(name, value):
			credentials = append(credentials, name)
		default:
			h.add(name, value)
		}
	}
	h.noteSealed(before, "your other variables")
	if len(credentials) > 0 {
		h.notef("not sending the variables that look like credentials (%s); to send one, name it in --export", ListNames(credentials))
	}
}

// ListNames returns the first names of a list for a message.
func ListNames(names []string) string { return quantity.JoinUpTo(names, ", ", maxListed) }
