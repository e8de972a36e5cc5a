package scriptrun

import (
	"context"
	"crypto/rand"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
)

// savedDirHook creates the directory through which the files of earlier runs reach the script's own directory.
func savedDirHook(_ context.Context, s *scriptRun) (cleanup func(), err error) {
	s.savedDir, err = filepath.Abs(filepath.Join(s.scratch, "script-"+rand.Text()))
	if err != nil {
		return nil, err
	}

	s.saved, err = workspace.NewSource(s.savedDir)
	return func() { _ = filetree.RemoveAll(s.savedDir) }, err
}

// checkpointHook restores the task's newest checkpoint, and opens the saver for later ones.
func checkpointHook(ctx context.Context, s *scriptRun) (cleanup func(), err error) {
	s.saver, err = s.checkpoints.Restore(ctx, s.work, s.saved, s.note)
	if err != nil {
		return nil, err
	}
	return s.saver.Close, s.saved.Save()
}
