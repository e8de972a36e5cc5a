package script

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
	"github.com/meshnode/meshnode/protocol"
)

// addTasks stores a variant of the packed command e for each task.
func (j *Job) addTasks(b *bundle.Bundle, e shellcmd.Command) error {
	o, packed, stage := j.options, j.packed, &j.Spec.Stages[0]
	known := map[shellcmd.Return]bool{}
	for i := range o.tasks() {
		own := j.task(e, i)
		own.Env = slices.Concat(j.extraEnv, own.Env)
		if err := cmp.Or(own.Check(), b.Seal(&own, packed)); err != nil {
			return err
		}
		if size := packed.Pieces[0][1]; size > shellcmd.MaxHead || size*int64(o.tasks()) > shellcmd.MaxHeads {
			return fmt.Errorf("the list of %d files is too long for this many tasks; send the files as an archive", len(e.Files))
		}
		var returns []shellcmd.Return
		for i, name := range own.Returns {
			r := own.ReportedAs(i)
			returns = append(returns, r)
			if _, inside := shellcmd.Below(name, e.WorkDir()); !inside && strings.HasPrefix(r.Base, bundle.OutsidePrefix+"/") && !known[r] {
				j.outside = append(j.outside, r)
				known[r] = true
			}
		}
		stage.Pieces = append(stage.Pieces, slices.Clone(packed.Pieces))
		j.Returns = append(j.Returns, returns)
	}
	return nil
}

// FitEnv returns the first variables, as many as a manifest can hold, and the others, which each task's command carries.
// The user's own come first and may fill the manifest. PYTHONUNBUFFERED, Slurm's variables or exported functions follow.
func FitEnv(env []string) (fitting, extra []string) {
	size := 0
	for i, pair := range env {
		size += len(pair)
		if i == protocol.MaxEnv || size > protocol.MaxEnvBytes {
			return slices.Clip(env[:i]), env[i:]
		}
	}
	return env, nil
}

// task returns the command of the i-th task. The returned files of an array go into a directory for
// each task, unless all their names contain its index.
func (j *Job) task(e shellcmd.Command, i int) shellcmd.Command {
	o := j.options
	index, dir := "", ""
	if i > 0 {
		e.Provenance = shellcmd.Provenance{}
	}
	if len(o.Array.Indexes) > 0 {
		e.Seq = o.Array.Indexes[i]
		index = strconv.Itoa(e.Seq)
		e.Env = []string{shellcmd.ArrayIndexVar + "=" + index}
		e.Label = "index " + index
		if !o.EntryPoint {
			e.Command += " # index " + index // logs and errors show the command
		}
		if !o.Flat && slices.ContainsFunc(o.withCheckpoint(), func(name string) bool { return !strings.Contains(name, placeholder) }) {
			dir = e.TaskDir()
		}
	}
	o.numberReplica(&e, i)
	if o.Adapt != nil {
		o.Adapt(&e, i)
		if o.EntryPoint {
			e.Command = shellcmd.EntryCommand([]string{"sh", "-c", e.Command})
		}
	}
	if o.Checkpoint != "" { // a worker follows no link to it
		o.Checkpoint = j.bundle.Resolve(strings.ReplaceAll(o.Checkpoint, placeholder, index))
	}
	e.Checkpoint = o.Checkpoint
	names := o.withCheckpoint()
	for _, log := range []string{e.Stdout, e.Stderr} {
		name, _ := filepath.Rel(e.WorkDir(), log) // both are relative to the task's directory
		if log != "" && !selects(names, name) {
			names = append(names, name)
		}
	}
	e.Returns, e.ReturnAs = nil, nil
	e.Patterns = len(names) > 0
	e.Changes = e.Patterns
	for _, name := range names {
		if name = strings.ReplaceAll(name, placeholder, index); path.Clean(name) == "." {
			name = shellcmd.Everything
		}
		if as := path.Join(dir, bundle.ReportedName(j.physical, name)); !slices.Contains(e.ReturnAs, as) {
			e.Returns = append(e.Returns, path.Join(e.Dir, name))
			e.ReturnAs = append(e.ReturnAs, as)
		}
	}
	return e
}

// selects reports whether one of the returned paths and patterns covers a name.
func selects(returns []string, name string) bool {
	return slices.ContainsFunc(returns, func(returned string) bool {
		if returned = path.Clean(returned); returned == "." {
			return !project.Leaves(name)
		}
		_, selected := shellcmd.ParseReturn("", returned).Match(name)
		return selected && project.Leaves(returned) == project.Leaves(name)
	})
}
