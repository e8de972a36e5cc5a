// Package pyrun runs a module of the Python package that this program embeds, on the user's Python.
// The package need not be installed. Its functions are safe for concurrent use.
package pyrun

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/python"
)

const (
	// script is placed next to the package's sources, so that it imports those.
	scriptFile, script = "main.py", "from meshnode._jobs.entry import main\nmain()\n"
	// errorFile holds the reason why a module has failed.
	errorFile = "error"
	// interruptGrace is how long a module may take to stop after an interrupt.
	interruptGrace = 5 * time.Second
)

// Call is a call of main(directory, argument) in a module.
type Call struct {
	Interpreter, Module string
	Dir                 string // an existing directory for the module's files
	Argument            string
	Env                 []string // in addition to those of this process
	Stdout, Stderr      io.Writer
}

// Interpreter returns the Python of a virtual environment, or that in PATH if the prefix is empty.
func Interpreter(prefix string) (string, error) {
	if prefix == "" {
		return exec.LookPath("python3")
	}
	return exec.LookPath(filepath.Join(prefix, "bin", "python3"))
}

// Run makes the call, and returns the error that the module has raised.
func (c Call) Run(ctx context.Context) error {
	sources, err := cachedSources()
	if err != nil {
		sources = filepath.Join(c.Dir, "sources")
		if err := extract(sources); err != nil {
			return err
		}
	}
	cmd := exec.CommandContext(ctx, c.Interpreter, filepath.Join(sources, scriptFile), c.Module, c.Dir)
	cmd.Env = append(os.Environ(), c.Env...)
	cmd.Stdout, cmd.Stderr = c.Stdout, c.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = interruptGrace
	// A query can be longer than one argument may be.
	if err := os.WriteFile(filepath.Join(c.Dir, "argument"), []byte(c.Argument), 0o600); err != nil {
		return err
	}
	if err = cmd.Run(); err == nil || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if reason, err := os.ReadFile(filepath.Join(c.Dir, errorFile)); err == nil {
		return errors.New(string(reason))
	}
	return cause.WithHint(fmt.Errorf("%s failed: %w", c.Interpreter, err), "it must be Python 3.9 or later")
}

// cachedSources returns a lasting directory with the sources, in which Python keeps their bytecode.
func cachedSources() (string, error) {
	digest := sha256.New()
	err := fs.WalkDir(python.Sources, ".", func(path string, _ fs.DirEntry, err error) error {
		data, _ := python.Sources.ReadFile(path) // a directory has none
		fmt.Fprintf(digest, "%s %d %s", path, len(data), data)
		return err
	})
	cache, cacheErr := os.UserCacheDir()
	if err := errors.Join(err, cacheErr); err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "meshnode", fmt.Sprintf("sources-%x", digest.Sum(nil)[:12]))
	if _, err := os.Stat(filepath.Join(dir, scriptFile)); err == nil {
		return dir, nil
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return "", err
	}
	staged, err := os.MkdirTemp(filepath.Dir(dir), "staged-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(staged)
	if err := extract(staged); err != nil {
		return "", err
	}
	return dir, os.Rename(staged, dir) // if another process was first, this call uses a copy of its own
}

func extract(dir string) error {
	if err := os.CopyFS(dir, python.Sources); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, scriptFile), []byte(script), 0o600)
}
