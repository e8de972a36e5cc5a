package pipeline

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/internal/frontend/named"
	"github.com/meshnode/meshnode/internal/frontend/sent"
)

// A retry keeps the results of the commands that have succeeded. A changed file that a failed command names too, or that
// none names, may be the user's fix. One that only finished commands name cannot be that, and makes their results stale.

// checkFinished refuses a retry that would keep such a result.
func (f *retryFiles) checkFinished(ctx context.Context, stored StoredFiles) error {
	if f.selection == nil {
		return nil
	}
	changes := f.changes()
	if len(changes) == 0 {
		return nil
	}
	commands, err := stored.Commands(ctx)
	if err != nil || !slices.ContainsFunc(commands, hasSucceeded) {
		return err
	}

	stale := map[string]bool{}
	isFix := map[string]bool{}
	for _, c := range commands {
		task := stored.Command(ctx, c.Index)
		names, err := f.changesOf(task, changes)
		if err != nil && c.Task == "" { // the job that ran it may have expired
			continue
		} else if err != nil {
			return fmt.Errorf("reading the inputs of command %d: %w", c.Index+1, err)
		}
		for _, name := range names {
			if hasSucceeded(c) {
				stale[name] = true
			} else {
				isFix[name] = true
			}
		}
	}

	maps.DeleteFunc(stale, func(name string, _ bool) bool { return isFix[name] })
	if len(stale) == 0 {
		return nil
	}
	err = fmt.Errorf("a retry would keep results that are out of date, because you have changed %s, which only finished commands use",
		joinNames(slices.Collect(maps.Keys(stale))))
	return cause.WithHint(err, "submit the job again, or undo that change to rerun only the failed commands")
}

func hasSucceeded(c api.CommandStatus) bool { return c.State == api.CommandSucceeded }

// change is a file whose size or time has changed since it was sent, or that is new or gone.
type change struct{ name, local string }

// changes returns the changes under their own names, and under those of the directories above them.
func (f *retryFiles) changes() map[string][]change {
	all := map[string][]change{}
	add := func(c change) {
		all[c.name] = append(all[c.name], c)
		for dir := range merge.Parents(c.name) {
			all[dir] = append(all[dir], c)
		}
	}
	for _, listed := range []map[string]bundle.Listed{f.shared, f.own} {
		for name, e := range listed {
			isFile := e.Path != "" && !isInRepository(name)
			if isFile && f.sent[f.record.Key(e.Local)] != dirrecord.InputOf(e.Info) {
				add(change{name, e.Local})
			}
		}
	}
	for _, name := range f.removed {
		if !exists(name) && !isInRepository(name) {
			add(change{name: name})
		}
	}
	return all
}

// changesOf returns the files that a task names, and that now differ from what it got. An input that is gone as a whole does
// not count, because users move finished inputs away.
func (f *retryFiles) changesOf(task *sent.Task, changes map[string][]change) (names []string, err error) {
	e, err := task.Command()
	if err != nil {
		return nil, err
	}
	for _, input := range f.inputsOf(e) {
		for _, c := range changes[input] {
			isInDir := c.name != input
			switch original, err := task.Find(c.name); {
			case err != nil:
				return nil, err
			case c.local == "":
				if original != nil && isInDir && exists(input) {
					names = append(names, c.name)
				}
			case original == nil:
				if isInDir {
					names = append(names, c.name)
				}
			case original.Equals == nil || !original.Equals(c.local):
				names = append(names, c.name)
			}
		}
	}
	return names, nil
}

// inputsOf returns the files and directories that were sent for a command alone, and those that its text names.
func (f *retryFiles) inputsOf(e *shellcmd.Command) (names []string) {
	for _, file := range e.Files {
		if isForOutput := file.Folder && file.Attrs == nil; !isForOutput {
			names = append(names, e.FromWorkDir(file.Name))
		}
	}

	job := named.Job{Env: os.Environ()}
	command := named.Command{Code: e.Command}
	if s := f.selection.Script; s != nil {
		job.Index = strconv.Itoa(e.Seq)
		command.Script = named.Script{Name: e.Script, Local: s.Words[0]}
	}
	for _, in := range named.NewFinder(job).Find(command).Inputs {
		names = append(names, path.Clean(in.Path))
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
