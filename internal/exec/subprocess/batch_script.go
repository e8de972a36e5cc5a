package subprocess

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

// batchEnv returns the environment of one command of a batch.
func batchEnv(spec taskSpec, e *shellcmd.Command) []string {
	env := slices.Concat(commandEnv(spec), e.Env, []string{seqVar + "=" + strconv.Itoa(e.Seq)})
	if spec.ScriptDir != "" {
		env = append(env, shellcmd.CheckpointVar+"="+filepath.Join(spec.Folder, shellcmd.CheckpointPath))
	}
	return env
}

// maxHeldLine is the length at which an unfinished line enters a script's log anyway.
const maxHeldLine = 4 << 10

// lineWriter passes on whole lines, so that a script's two streams do not mix within a line of its
// log. Unbuffered Python writes each word of a line separately.
type lineWriter struct {
	w    io.Writer
	held []byte
}

func (l *lineWriter) Write(p []byte) (int, error) {
	l.held = append(l.held, p...)
	n := bytes.LastIndexByte(l.held, '\n') + 1
	if len(l.held)-n >= maxHeldLine {
		n = len(l.held)
	}
	_, err := l.w.Write(l.held[:n])
	l.held = append(l.held[:0], l.held[n:]...)
	return len(p), err
}

// flush ends an unfinished line.
func (l *lineWriter) flush() {
	if len(l.held) > 0 {
		_, _ = l.Write([]byte{'\n'}) // the report that follows detects a failure
	}
}

// bringCheckpoint moves a script's checkpoint directory into the task's directory.
func bringCheckpoint(spec taskSpec) error {
	if spec.ScriptDir == "" {
		return nil
	}
	err := moveCheckpoint(spec.ScriptDir, spec.Folder)
	if errors.Is(err, fs.ErrNotExist) {
		return os.Mkdir(filepath.Join(spec.Folder, shellcmd.CheckpointDir), 0o700)
	}
	return err
}

// returnCheckpoint hands the checkpoint directory back after the script has exited. If the script
// was killed, it may have been in the middle of a write, so the directory is removed instead. In
// both cases, the last saved checkpoint remains if this fails.
func returnCheckpoint(spec taskSpec, end *shellcmd.Outcome) {
	switch {
	case spec.ScriptDir == "":
	case end.Signal != 0 || end.Reason != "" || end.Exit > signalStatus || moveCheckpoint(spec.Folder, spec.ScriptDir) != nil:
		_ = RemoveAll(filepath.Join(spec.Folder, shellcmd.CheckpointDir))
		_ = RemoveAll(filepath.Join(spec.ScriptDir, shellcmd.CheckpointDir))
	}
}

// moveCheckpoint moves the checkpoint directory from one directory to another, which may be on a
// different file system.
func moveCheckpoint(fromDir, toDir string) error {
	from, to := filepath.Join(fromDir, shellcmd.CheckpointDir), filepath.Join(toDir, shellcmd.CheckpointDir)
	if err := os.Rename(from, to); err == nil || errors.Is(err, fs.ErrNotExist) {
		return err
	}
	root, err := os.OpenRoot(fromDir) // the script may have replaced the directory with a link
	if err != nil {
		return err
	}
	defer root.Close()
	tree, err := fs.Sub(root.FS(), shellcmd.CheckpointDir)
	if err == nil {
		err = os.CopyFS(to, tree)
	}
	return errors.Join(err, RemoveAll(from))
}

// Rebuild fills the empty directory root as a worker does before it runs the command e of r. It
// reads the contents of the command's files from in, and returns the command's working directory
// and environment.
func Rebuild(r Run, e *shellcmd.Command, in io.Reader, root string) (dir string, env []string, err error) {
	spec := taskSpec{Folder: root, Env: r.Env, Slots: r.Slots, ScriptDir: r.ScriptDir}
	if _, err := placeFiles(e, r.Program.Files, root, in); err != nil {
		return "", nil, err
	}
	return workDir(e, root), batchEnv(spec, e), bringCheckpoint(spec)
}
