package hadoop

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/protocol"
)

// Job builds the job and resolves its files. Renamed files are linked into dir, which must exist
// until the job has been submitted.
func (r *Request) Job(dir string) (api.JobSpec, error) {
	spec := api.JobSpec{
		Name: r.conf.name, Timeout: r.conf.timeout, IdleTimeout: r.conf.idle, Memory: r.conf.memory, Split: r.conf.split,
		Secrets: r.secrets, Policy: r.policy,
	}
	spec.Require.Network = r.network
	if spec.Name == "" {
		commands := slices.DeleteFunc([]string{r.mapper, r.reducer}, func(c string) bool { return c == "" })
		spec.Name = protocol.Cut("streaming "+strings.Join(commands, " | "), protocol.MaxName)
	}
	inputs, err := r.expand()
	if err != nil {
		return spec, err
	}
	if spec.Env, err = r.environment(); err != nil {
		return spec, err
	}
	if spec.Files, err = r.linkFiles(dir); err != nil {
		return spec, err
	}
	read := api.StageSpec{Name: "map", Kind: protocol.MapStage, Inputs: inputs, Apart: true, Text: true, SkipHidden: true}
	if read.Steps, err = r.steps(r.mapper, phaseMap); err != nil {
		return spec, err
	}
	if r.conf.reduces == 0 || r.reducer == "NONE" {
		spec.Stages = []api.StageSpec{read}
		return spec, nil
	}
	reduce := api.StageSpec{Name: "reduce", Kind: protocol.ReduceStage, From: []string{read.Name}}
	if reduce.Steps, err = r.steps(r.reducer, phaseReduce); err != nil {
		return spec, err
	}
	read.Partitions = r.conf.reduces
	if r.conf.byFields() {
		r.byFields(&read, &reduce)
	} else if err := r.combine(&read); err != nil {
		return spec, err
	}
	spec.Stages = []api.StageSpec{read, reduce}
	return spec, nil
}

// Notes returns warnings for the user. They are complete after Job has been called.
func (r *Request) Notes() []string { return r.notes }

// byFields reports whether lines are partitioned or sorted by anything other than the text before
// their first tab.
func (c *conf) byFields() bool {
	other := func(separator string) bool { return separator != "" && separator != "\t" }
	otherKey := c.mapKeyFields > 1 || other(c.mapSeparator) || other(c.reduceSeparator)
	return otherKey || c.fieldComparator || c.partitionOptions != ""
}

// byFields adds the hadoop operation, which partitions and sorts by key fields.
func (r *Request) byFields(read, reduce *api.StageSpec) {
	c := &r.conf
	args := ops.Hadoop{
		Separator: c.mapSeparator, Fields: c.mapKeyFields, Between: c.reduceSeparator, Within: c.keySeparator,
		Partition: c.partitionOptions, Sort: c.comparatorOptions, Partitions: c.reduces,
	}
	read.Pairs = true
	read.Steps = append(read.Steps, flow.Op("hadoop", args))
	reduce.Steps = slices.Insert(reduce.Steps, 0, flow.Op("values", struct{}{}))
	if r.combiner != "" {
		r.note("the combiner is not used, because keys are partitioned or sorted by fields")
	}
}

// combine adds the combiner.
func (r *Request) combine(read *api.StageSpec) error {
	switch {
	case r.reducer == "aggregate" && (r.combiner == "" || r.combiner == "aggregate"):
		read.Combine = new(flow.Op("sum", struct{}{}))
	case r.combiner != "":
		steps, err := r.steps(r.combiner, phaseCombine)
		if err != nil {
			return err
		}
		if len(steps) > 0 {
			read.Combine = &steps[0]
		}
	}
	return nil
}

// onlyLongs strips the key prefix of Hadoop's aggregate package.
const onlyLongs = `awk '!sub(/^LongValueSum:/, "") { print "the aggregate reducer supports only LongValueSum:KEY<TAB>NUMBER, ` +
	`not: " $0 > "/dev/stderr"; exit 3 } { print }'`

// steps returns the steps for a command or class.
func (r *Request) steps(command, phase string) ([]api.ProgramSpec, error) {
	name := simpleName(command)
	switch {
	case command == "", name == "IdentityMapper" && phase == phaseMap, name == "IdentityReducer" && phase != phaseMap:
		return nil, nil
	case command == "aggregate" && phase == phaseReduce:
		return []api.ProgramSpec{flow.Op("sum", struct{}{}), {Kind: protocol.Exec, Command: onlyLongs}}, nil
	case strings.HasPrefix(command, "org.apache.") || command == "aggregate":
		return nil, fmt.Errorf("the %s %s is not supported: use a command, IdentityMapper, IdentityReducer, or aggregate as the reducer", phase, command)
	}
	text, err := r.shell(command, phase)
	return []api.ProgramSpec{{Kind: protocol.Exec, Command: text}, flow.Op("newlines", struct{}{})}, err
}

// environment returns the job-wide variables that Hadoop gives to programs.
func (r *Request) environment() ([]string, error) {
	env := map[string]string{"mapreduce_job_reduces": strconv.Itoa(r.conf.reduces), "mapred_reduce_tasks": strconv.Itoa(r.conf.reduces)}
	if r.conf.name != "" {
		env["mapreduce_job_name"], env["mapred_job_name"] = r.conf.name, r.conf.name
	}
	for name, value := range r.conf.set {
		env[variable(name)] = value
	}
	for _, e := range r.env {
		name, value, _ := strings.Cut(e, "=")
		env[name] = value
	}
	var out []string
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if strings.HasPrefix(name, "MESHNODE_") {
			return nil, fmt.Errorf("variable names that begin with MESHNODE_ are reserved: %s", name)
		}
		out = append(out, name+"="+env[name])
	}
	return out, nil
}

// linkFiles returns paths of the shipped files whose base names are their names in the task's directory.
func (r *Request) linkFiles(dir string) ([]string, error) {
	var out []string
	for _, f := range r.files {
		path, err := localfile.Abs(f.path)
		if err != nil {
			return nil, err
		}
		if filepath.Base(path) != f.name {
			link := filepath.Join(dir, f.name)
			if err := os.Symlink(path, link); err != nil {
				return nil, err
			}
			path = link
		}
		out = append(out, path)
	}
	return out, nil
}
