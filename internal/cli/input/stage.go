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
			from, link, err := streamOf(stdin, in)
			if err != nil {
				remove()
				return nil, err
			}
			if from == nil && !link {
				continue
			}
			if dir == "" {
				if dir, err = os.MkdirTemp("", "meshnode-"); err != nil {
					return nil, fmt.Errorf("creating a temporary directory for %q: %w", in, err)
				}
			}
			staged++
			if (*inputs)[i], err = stageFile(ctx, filepath.Join(dir, strconv.Itoa(staged)), from, in); err != nil {
				remove()
				return nil, fmt.Errorf("reading %q: %w", in, err)
			}
		}
	}
	return remove, nil
}

// streamOf returns a reader for an input that must be copied because it is not a file. It sets link
// for a file whose name is not UTF-8.
func streamOf(stdin io.Reader, in string) (from io.Reader, link bool, err error) {
	if in == Stdin {
		return stdin, false, nil
	}
	info, err := os.Stat(in)
	if err != nil || info.IsDir() || info.Mode().IsRegular() {
		return nil, err == nil && !utf8.ValidString(in), nil // later checks report a missing file
	}
	if info.Mode()&fs.ModeSocket != 0 {
		return nil, false, errors.New("it is a socket; only files, folders and pipes can be read")
	}
	return &lazyFile{path: in}, false, nil
}

// lazyFile opens its file on the first read, because opening a named pipe blocks until it has a
// writer. It closes the file at EOF or on an error.
type lazyFile struct {
	path string
	file *os.File
}

func (l *lazyFile) Read(p []byte) (n int, err error) {
	if l.file == nil {
		if l.file, err = os.Open(l.path); err != nil {
			return 0, err
		}
	}
	if n, err = l.file.Read(p); err != nil {
		_ = l.file.Close() // the file is only read
	}
	return n, err
}

// stageFile creates dir and puts a copy of from in it, or a link to the input if from is nil. The file
// keeps the input's name where possible, because programs can see it.
func stageFile(ctx context.Context, dir string, from io.Reader, in string) (string, error) {
	name := "stdin"
	if in != Stdin {
		name = render.Printable(filepath.Base(in))
	}
	path := filepath.Join(dir, name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	if from == nil {
		whole, err := filepath.Abs(in)
		if err != nil {
			return "", err
		}
		return path, os.Symlink(whole, path)
	}
	return path, copyTo(ctx, path, from)
}

// copyTo copies in to a new file.
func copyTo(ctx context.Context, path string, in io.Reader) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = Abandon(ctx, func() (int64, error) {
		n, err := io.Copy(file, in)
		return n, errors.Join(err, file.Close())
	})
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
