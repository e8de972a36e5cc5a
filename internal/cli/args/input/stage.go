// Package input prepares a job's local inputs and programs for submission. It validates them,
// copies streams to files that the node can open, fetches URLs, and traces failures back to local paths.
//
// The functions are safe for concurrent use. A [Fetcher] is not.
package input

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/base/termtext"
)

// The arguments that name standard input and standard output.
const (
	Stdin  = "-"
	Stdout = "-"
)

// Stage replaces some inputs with temporary files, so that all can be measured, read repeatedly and named
// in a request. These are standard input, pipes, descriptors, files that the kernel generates, and names
// that are not UTF-8. The caller calls remove once the job is submitted.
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
			copied, target, err := stagingOf(in)
			if err != nil {
				remove()
				return nil, err
			}
			if !copied && target == "" {
				continue
			}
			if dir == "" {
				if dir, err = os.MkdirTemp("", "meshnode-"); err != nil {
					return nil, fmt.Errorf("creating a temporary directory for %q: %w", in, err)
				}
			}
			staged++
			if (*inputs)[i], err = stageFile(ctx, filepath.Join(dir, strconv.Itoa(staged)), stdin, in, target); err != nil {
				remove()
				return nil, fmt.Errorf("reading %q: %w", in, err)
			}
		}
	}
	return remove, nil
}

// stagingOf reports whether an input must be copied. If only its name is unusable, it returns the target
// for a link instead.
func stagingOf(in string) (copied bool, target string, err error) {
	if in == Stdin {
		return true, "", nil
	}
	info, err := os.Stat(in)
	switch {
	case isOwnDescriptor(in):
		return false, "", fmt.Errorf("%s: the descriptor is not open: %w", in, fs.ErrNotExist)
	case err != nil:
		return false, "", nil // later checks report a missing file
	case info.Mode()&fs.ModeSocket != 0:
		return false, "", errors.New("it is a socket; only files, folders and pipes can be read")
	case !info.IsDir() && !disk.HasTrueSize(in, info):
		return true, "", nil
	}
	path, err := localfile.Abs(in)
	if err != nil {
		return false, "", err
	}
	switch public, exists := localfile.Public(path); {
	case !exists:
		return !info.IsDir(), "", nil
	case public != path || !utf8.ValidString(path):
		return false, public, nil
	}
	return false, "", nil
}

// descriptorPath matches the name of a descriptor.
var descriptorPath = regexp.MustCompile(`^/(?:dev|proc/self)/fd/(\d+)$`)

// isOwnDescriptor reports whether a path names a descriptor that this program has opened, as Go's runtime
// does before main. An inherited one is not closed on exec.
func isOwnDescriptor(path string) bool {
	match := descriptorPath.FindStringSubmatch(filepath.Clean(path))
	if match == nil {
		return false
	}
	fd, _ := strconv.Atoi(match[1]) // one that is too large is not open either
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
	return err == nil && flags&unix.FD_CLOEXEC != 0
}

// stageFile creates dir and puts a copy of the input in it, or a link to target. The file keeps the input's
// name where possible, because programs can see it.
func stageFile(ctx context.Context, dir string, stdin io.Reader, in, target string) (string, error) {
	name := "stdin"
	if in != Stdin {
		name = termtext.Printable(filepath.Base(in))
	}
	path := filepath.Join(dir, name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	if target != "" {
		return path, os.Symlink(target, path)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return "", err
	}
	return Abandon(ctx, func() (string, error) { return path, errors.Join(copyStream(file, stdin, in), file.Close()) })
}

// copyStream copies standard input or a file. Even opening a named pipe blocks until it has a writer.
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
