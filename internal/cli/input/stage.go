// Package input prepares a job's local inputs and programs for submission. It validates them,
// copies streams to files that the node can open, and traces failures back to local paths.
//
// The functions are safe for concurrent use.
package input

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/cli/render"
)

// The arguments that name standard input and standard output.
const (
	Stdin  = "-"
	Stdout = "-"
)

// Stage replaces the inputs that the node cannot open by name with temporary files: standard
// input, pipes, and names that are not UTF-8. The caller calls remove once the job is submitted.
func Stage(ctx context.Context, stdin io.Reader, lists ...*[]string) (remove func(), err error) {
	dir := ""
	remove = func() {
		if dir != "" {
			_ = os.RemoveAll(dir)
		}
	}
	staged := 0
	for _, inputs := range lists {
		for i, in := range *inputs {
			copied, linked, err := stagingOf(in)
			if err != nil {
				remove()
				return nil, err
			}
			if !copied && !linked {
				continue
			}
			if dir == "" {
				if dir, err = os.MkdirTemp("", "meshnode-"); err != nil {
					return nil, fmt.Errorf("creating a temporary directory for %q: %w", in, err)
				}
			}
			staged++
			if (*inputs)[i], err = stageFile(ctx, filepath.Join(dir, strconv.Itoa(staged)), stdin, in, linked); err != nil {
				remove()
				return nil, fmt.Errorf("reading %q: %w", in, err)
			}
		}
	}
	return remove, nil
}

// stagingOf reports whether an input must be copied because it is not a file, or linked because its name
// is not UTF-8.
func stagingOf(in string) (copied, linked bool, err error) {
	if in == Stdin {
		return true, false, nil
	}
	info, err := os.Stat(in)
	if err != nil || info.IsDir() || info.Mode().IsRegular() {
		return false, err == nil && !utf8.ValidString(in), nil // later checks report a missing file
	}
	if info.Mode()&fs.ModeSocket != 0 {
		return false, false, errors.New("it is a socket; only files, folders and pipes can be read")
	}
	return true, false, nil
}

// stageFile creates dir and puts a copy of the input in it, or a link to it. The file keeps the input's name
// where possible, because programs can see it.
func stageFile(ctx context.Context, dir string, stdin io.Reader, in string, linked bool) (string, error) {
	name := "stdin"
	if in != Stdin {
		name = render.Printable(filepath.Base(in))
	}
	path := filepath.Join(dir, name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	if linked {
		whole, err := filepath.Abs(in)
		if err != nil {
			return "", err
		}
		return path, os.Symlink(whole, path)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return "", err
	}
	return Abandon(ctx, func() (string, error) { return path, errors.Join(copyStream(file, stdin, in), file.Close()) })
}

// copyStream copies standard input or a named pipe. Even opening the latter blocks until it has a writer.
func copyStream(to io.Writer, from io.Reader, in string) error {
	if in != Stdin {
		pipe, err := os.Open(in)
		if err != nil {
			return err
		}
		defer pipe.Close()
		from = pipe
	}
	_, err := io.Copy(to, from)
	return err
}

// Abandon returns the result of read, or the cause of ctx if that is done first. A read from a terminal or
// a pipe cannot be interrupted, so it may then last until the process exits.
func Abandon[T any](ctx context.Context, read func() (T, error)) (T, error) {
	var v, zero T
	done := make(chan error, 1)
	go func() {
		var err error
		v, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return v, err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}
