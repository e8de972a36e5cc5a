package command

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// logFiles are the files that get a copy of a script's standard output and standard error.
type logFiles [2]logFile

// logFile remembers its first error, so that a full disk does not also cut off the task's own log.
type logFile struct {
	file *os.File // may be nil
	err  error
}

// openLogFiles creates the files that a command names. It replaces an input of that name, and continues a
// file that was restored with a checkpoint.
func (h *handler) openLogFiles(e *shellcmd.Command) (*logFiles, error) {
	files := &logFiles{}
	if e.Stdout == "" && e.Stderr == "" {
		return files, nil
	}
	root, err := os.OpenRoot(h.dir.Path())
	if err != nil {
		return nil, err
	}
	defer root.Close()
	for i, name := range []string{e.Stdout, e.Stderr} {
		if name == "" {
			continue
		}
		if info, err := root.Lstat(name); err == nil && !info.IsDir() && h.dir.Untouched(name, info) {
			_ = root.Remove(name) // opening it reports why it cannot be written
		}
		if err = root.MkdirAll(path.Dir(name), 0o755); err == nil {
			files[i].file, err = root.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
		}
		if err != nil {
			return nil, errors.Join(err, files.close())
		}
	}
	return files, nil
}

// beside returns a writer to both w and the file.
func (f *logFile) beside(w io.Writer) io.Writer {
	if f.file == nil {
		return w
	}
	return io.MultiWriter(f, w)
}

// Write implements io.Writer. It never fails.
func (f *logFile) Write(p []byte) (int, error) {
	if f.err == nil {
		_, f.err = f.file.Write(p)
	}
	return len(p), nil
}

// close returns the first error of any write.
func (files *logFiles) close() (err error) {
	for _, f := range files {
		if f.file != nil {
			err = cmp.Or(err, f.err, f.file.Close())
		}
	}
	return err
}
