package script

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// addCheckpoint checks o.Checkpoint, and makes it relative to the working directory dir. It returns the
// directories that exist. The job sends those, so that the program resumes as it would here.
func (o *Options) addCheckpoint(dir string) (existing []string, err error) {
	typed := o.Checkpoint
	if typed == "" {
		return nil, nil
	}
	o.Checkpoint = project.FromDir(dir, typed)
	switch name := o.Checkpoint; {
	case name == "." || !isReturnable(name) || shellcmd.IsPattern(name):
		return nil, fmt.Errorf("--checkpoint must name one directory below the working directory, not %q", typed)
	case shellcmd.InCheckpoint(name, ""):
		return nil, fmt.Errorf("--checkpoint %s: that name is reserved for $%s", typed, shellcmd.CheckpointVar)
	case strings.Contains(name, placeholder) && len(o.Array.Indexes) == 0:
		return nil, fmt.Errorf("--checkpoint %s: %s stands for the index of a task, so it needs --array", typed, placeholder)
	}

	for _, name := range o.checkpointDirs() {
		switch info, err := os.Stat(name); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, fmt.Errorf("--checkpoint: %w", err)
		case !info.IsDir():
			return nil, fmt.Errorf("--checkpoint must name a directory, and %s is a file", name)
		default:
			existing = append(existing, name)
		}
	}
	return existing, nil
}

// arrayWarnings returns warnings if the tasks of an array seem to expect each other's files, or may get each other's
// checkpoints. IsSent means that the checkpoint directory exists here.
func (o *Options) arrayWarnings(isSent bool) (texts []string) {
	if len(o.Array.Indexes) == 0 || strings.Contains(o.Checkpoint, placeholder) {
		return nil
	}
	isChain := o.Array.AtOnce == 1 && len(o.Array.Indexes) > 1
	if isChain && (o.Slurm || o.Checkpoint != "") {
		texts = append(texts, "the tasks of the array run one at a time, but none gets the files of the one before; "+
			"to continue a run in parts, submit each part as a job, with --after the previous one")
	}
	isShared := isSent || len(o.Spec.After) > 0 || o.Flat // flat tasks return theirs to where the next job gets it
	if o.Checkpoint != "" && isShared {
		texts = append(texts, fmt.Sprintf("all tasks of the array have the checkpoint directory %s, so one may resume from another's "+
			"checkpoint; to give each its own, use --checkpoint %s, where %s stands for $%s",
			shellword.Quote(o.Checkpoint), shellword.Quote(path.Join(o.Checkpoint, placeholder)), placeholder, shellcmd.ArrayIndexVar))
	}
	return texts
}

// checkpointDirs returns the checkpoint directories of all tasks.
func (o *Options) checkpointDirs() (names []string) {
	if !strings.Contains(o.Checkpoint, placeholder) {
		return []string{o.Checkpoint}
	}
	for _, index := range o.Array.Indexes {
		names = append(names, strings.ReplaceAll(o.Checkpoint, placeholder, strconv.Itoa(index)))
	}
	return names
}

// withCheckpoint returns o.Returns, and what changes in the checkpoint directory unless they already cover that.
func (o *Options) withCheckpoint() []string {
	returns := slices.Clip(o.Returns)
	isHidden := strings.HasPrefix(o.Checkpoint, ".") // patterns may skip it
	if o.Checkpoint == "" || selects(returns, o.Checkpoint) && !isHidden {
		return returns
	}
	return append(returns, path.Join(o.Checkpoint, shellcmd.Everything))
}
