package shellcmd

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// The checkpoint of a script.
const (
	// CheckpointVar holds the absolute path of CheckpointPath.
	CheckpointVar = "MESHNODE_CHECKPOINT"
	// CheckpointDir is a directory in the task's directory. Everything in it belongs to the
	// checkpoint, except for temporary files.
	CheckpointDir = ".meshnode-checkpoint"
	// CheckpointPath is the checkpoint, which the script creates as a file or a directory.
	CheckpointPath = CheckpointDir + "/state"
)

// ScriptGrace is the default time between a script's SIGTERM and its SIGKILL.
const ScriptGrace = 10 * time.Second

// InteractiveShell is the text of a command with a terminal that runs bash, or sh if the worker has no bash.
const InteractiveShell = `exec "$SHELL" -i`

// How long a command with a terminal runs without a visitor.
const (
	FirstVisitWait = 5 * time.Minute  // after its start
	KeptFor        = 10 * time.Minute // after a visitor has left
)

// ArrayIndexVar holds the index of a task in an array.
const ArrayIndexVar = "MESHNODE_ARRAY_INDEX"

// TaskDir returns the directory that keeps the files of an array's task apart from those of the others. It
// is "" for any other command.
func (e *Command) TaskDir() string {
	for _, v := range e.Env {
		if index, ok := strings.CutPrefix(v, ArrayIndexVar+"="); ok {
			return "task-" + index
		}
	}
	return ""
}

// OwnCheckpointDir returns the name of Checkpoint in the task's directory, or "" if there is none.
func (e *Command) OwnCheckpointDir() string {
	if e.Checkpoint == "" {
		return ""
	}
	return path.Join(e.WorkDir(), e.Checkpoint)
}

// InCheckpoint reports whether an entry of a task's directory is CheckpointDir, the script's own checkpoint
// directory ownDir, or below either. OwnDir may be empty.
func InCheckpoint(name, ownDir string) bool {
	_, inStandard := Below(name, CheckpointDir)
	_, inOwn := Below(name, ownDir)
	return inStandard || ownDir != "" && inOwn
}

// checkScript checks the fields that only the commands of scripts set.
func (e *Command) checkScript() error {
	if !emptyOrInside(e.Checkpoint) {
		return fmt.Errorf("the checkpoint directory %q is outside the working directory", e.Checkpoint)
	}
	if len(e.ReturnAs) > 0 && len(e.ReturnAs) != len(e.Returns) {
		return errors.New("either all returned files or none must be renamed")
	}
	if i := slices.IndexFunc(e.ReturnAs, func(name string) bool { return !Inside(name) }); i >= 0 {
		return fmt.Errorf("invalid name %q for a returned file", e.ReturnAs[i])
	}
	for _, v := range e.Env {
		if strings.IndexByte(v, '=') < 1 || strings.ContainsRune(v, 0) {
			return fmt.Errorf("the environment variable %.64q is not NAME=VALUE", v)
		}
	}
	return nil
}

// Status returns the exit status that a shell would report for the command. It is 0 only if the
// command succeeded.
func (e *Outcome) Status() int {
	const signaled = 128
	switch {
	case e.Signal != 0:
		return signaled + e.Signal
	case e.Exit > 0 && e.Exit < 256:
		return e.Exit
	case e.Failed():
		return 1
	}
	return 0
}
