package batch

import (
	"bytes"
	"io"
)

// statusNotFound is the exit status of a shell that cannot find a program.
const statusNotFound = 127

// importWatcher passes a script's standard error on, and notes whether Python failed to import a
// module. It misses a message that is split between two writes, which costs only a hint.
type importWatcher struct {
	io.Writer
	failed bool
}

func (w *importWatcher) Write(p []byte) (int, error) {
	w.failed = w.failed || bytes.Contains(p, []byte("ModuleNotFoundError"))
	return w.Writer.Write(p)
}

// failureHint returns the next step after a script of the job exited with the given status.
// lacksPackages reports that an import failed in a job without --python-env.
func failureHint(job string, status int, lacksPackages bool) string {
	switch {
	case lacksPackages:
		return "submit again with --python-env active to send your installed packages, or with --file to send your own modules"
	case status == statusNotFound:
		return "the worker probably lacks a program: install it there, or send it with --file and call it as ./NAME"
	}
	return "run what failed again, optionally with a fixed script: meshnode job retry " + job + " [SCRIPT]"
}
