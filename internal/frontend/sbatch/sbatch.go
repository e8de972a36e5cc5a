// Package sbatch lets meshnode submit run a script that was written for Slurm's sbatch. It translates
// the #SBATCH directives, sets the SLURM_* variables, and replaces the shared file system by sending
// the working directory and returning what changes in it. See docs/reference/slurm.md.
//
// [Translate] reads local files and runs nothing. It is safe for concurrent use.
package sbatch

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/internal/frontend/shelltext"
	"github.com/meshnode/meshnode/internal/sys/disk"
	"github.com/meshnode/meshnode/protocol"
)

// maxScript is how much of a script is read.
const maxScript = 1 << 20

// Node is what a node offers to one task.
type Node struct {
	Slots, GPUs int
	Memory      int64
}

// Translation describes what Translate has done.
type Translation struct {
	After []string // the names or IDs of the jobs that the script depends on
	Notes []string
	// Problems describes each part of the script that will not work as it does under Slurm.
	Problems []string

	shims string // a temporary directory
}

// Close removes the temporary files, which script.Build reads.
func (t *Translation) Close() {
	if t.shims != "" {
		os.RemoveAll(t.shims)
	}
}

func (t *Translation) problemf(format string, args ...any) {
	t.Problems = append(t.Problems, fmt.Sprintf(format, args...))
}

// Translate changes the options of a job as its script asks, except for those that are set already. It does
// nothing unless the script has directives or uses Slurm's variables. It calls nodes for those that run
// commands, and asks for no more than one of them has. The caller must close the result.
func Translate(o *script.Options, nodes func() ([]Node, error)) (*Translation, error) {
	t := &Translation{}
	if info, err := os.Stat(o.Words[0]); o.IsCommand || err != nil || !info.Mode().IsRegular() {
		return t, nil // script.Build reports a bad script
	}
	head, err := disk.ReadHead(o.Words[0], maxScript)
	if err != nil {
		return nil, err
	}
	text := string(head)
	directives, late := parse(text)
	if len(directives)+len(late) == 0 && !strings.Contains(text, "SLURM_") || strings.ContainsRune(text, 0) {
		return t, nil
	}
	r := t.read(directives)
	if err := cmp.Or(location.Check(r.stdout), location.Check(r.stderr)); err != nil {
		return nil, fmt.Errorf("%s: %w", marker, err)
	}
	for _, line := range late {
		t.problemf("%s follows a command, so it is ignored, as it is by Slurm", line)
	}
	known, err := nodes()
	if err != nil {
		return nil, err
	}
	t.reserve(r, o, known)
	if len(o.Array.Indexes) == 0 {
		o.Array = r.array
	}
	o.Spec.Name = cmp.Or(o.Spec.Name, r.name)
	o.Timeout = cmp.Or(o.Timeout, r.timeout)
	t.After = r.after
	t.export(r, o)
	j := newJob(r, o)
	if len(directives) > 0 {
		t.checkText(text, j, o.Spec.Env)
		t.shareDirectory(o)
		t.nameLogs(r, j)
	}
	return t, t.install(j, o)
}

// read applies directives in order, so that a later one overrides an earlier one.
func (t *Translation) read(directives []directive) *request {
	r, ignored := &request{}, []string(nil)
	for _, d := range directives {
		if set := options[d.name]; set == nil && isHarmless(d.name) {
			ignored = append(ignored, d.text)
		} else if set == nil {
			t.problemf("%s %s is ignored, because it is unknown; check its spelling", marker, d.text)
		} else if err := set(r, d.value); err != nil {
			t.problemf("%s %s cannot be honored: %v", marker, d.text, err)
		}
	}
	if len(ignored) > 0 {
		t.Notes = append(t.Notes, "ignoring the directives "+strings.Join(ignored, ", "))
	}
	r.tasks = cmp.Or(r.tasks, r.tasksPerNode)
	return r
}

// reserve sets the resources of a task. Scripts often ask for more than a small mesh has, and still run.
func (t *Translation) reserve(r *request, o *script.Options, nodes []Node) {
	need := &o.Spec.Require
	want := Node{Slots: max(1, r.tasks) * max(1, r.cpus), GPUs: cmp.Or(r.gpus, r.taskGPUs*max(1, r.tasks))}
	want.Memory = cmp.Or(r.memory, r.cpuMemory*int64(min(cmp.Or(need.Cores, want.Slots), protocol.MaxCores)))
	got := want
	if len(nodes) > 0 {
		covered := func(n Node) Node {
			return Node{min(n.Slots, want.Slots), min(n.GPUs, want.GPUs), min(n.Memory, want.Memory)}
		}
		got = covered(slices.MaxFunc(nodes, func(x, y Node) int {
			a, b := covered(x), covered(y)
			return cmp.Or(cmp.Compare(a.GPUs, b.GPUs), cmp.Compare(a.Memory, b.Memory), cmp.Compare(a.Slots, b.Slots))
		}))
	}
	const reduced = "the script asks for %v %s, but gets %v, because no node that suits it has more"
	if need.Cores == 0 && want.Slots > 1 {
		if need.Cores = got.Slots; got.Slots < want.Slots {
			t.problemf(reduced, want.Slots, "CPUs", got.Slots)
		}
	}
	if need.MilliGPUs == 0 && need.GPUMemory == 0 {
		if need.MilliGPUs = got.GPUs * protocol.WholeGPU; got.GPUs < want.GPUs {
			t.problemf(reduced, want.GPUs, "of the GPUs", got.GPUs)
		}
	}
	if o.Spec.Memory == 0 && need.Memory == 0 {
		if o.Spec.Memory = got.Memory; got.Memory < want.Memory {
			t.problemf(reduced, quantity.FormatBytes(want.Memory), "of memory", quantity.FormatBytes(got.Memory))
		}
	}
}

// export adds the variables of --export.
func (t *Translation) export(r *request, o *script.Options) {
	for _, item := range r.exported {
		env, err := jobenv.Parse([]string{item}, os.LookupEnv)
		if err != nil {
			t.problemf("%s --export=%s cannot be honored: %v", marker, item, err)
		}
		o.Spec.Env = withDefaults(o.Spec.Env, env...)
	}
}

// withDefaults adds those NAME=VALUE pairs to env whose names it lacks.
func withDefaults(env []string, pairs ...string) []string {
	for _, pair := range pairs {
		if name, _, _ := strings.Cut(pair, "="); !has(env, name) {
			env = append(slices.Clip(env), pair)
		}
	}
	return env
}

func has(env []string, name string) bool {
	return slices.ContainsFunc(env, func(pair string) bool { return strings.HasPrefix(pair, name+"=") })
}

// provided matches the variables that a task or its shell has anyway.
var provided = regexp.MustCompile(`^(PATH|HOME|PWD|OLDPWD|USER|LANG|SHELL|SHLVL|TMPDIR|HOSTNAME|_|(SLURM|MESHNODE|CUDA|OMP)_.*)$`)

// checkText looks for commands and variables that a cluster has and a node may lack.
func (t *Translation) checkText(text string, j *job, env []string) {
	code := shelltext.Parse(text)
	if slices.ContainsFunc(code.Commands(), loadsModules) {
		t.problemf("the script loads environment modules, which works only on nodes that have them; for Python, use --python-env")
	}
	if strings.Contains(text, "\r\n") {
		t.problemf("the script has Windows line endings, which Slurm refuses and which become part of its words; convert it with dos2unix")
	}
	if code.Mentions("srun") && j.tasks > 1 {
		t.problemf("srun starts up to %d independent processes, which cannot form an MPI job; use mpirun for that", j.tasks)
	}
	for _, name := range code.Inherited() {
		_, isSet := os.LookupEnv(name)
		taskHasIt := provided.MatchString(name) || has(env, name)
		if isSet && !taskHasIt {
			t.problemf("the script uses $%[1]s, but your environment is not sent; add --env %[1]s", name)
		}
	}
}

// loadsModules reports whether a command is "module load", "module add" or Lmod's short form of them.
func loadsModules(words []string) bool {
	if words[0] == "module" && len(words) > 1 {
		return words[1] == "load" || words[1] == "add"
	}
	return words[0] == "ml"
}
