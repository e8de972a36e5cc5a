package subprocess

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

// placeFiles fills the task's directory root with the program's files and the command's files,
// whose contents it reads from in. It returns the paths of all of them.
func placeFiles(e *shellcmd.Command, shared []File, root string, in io.Reader) ([]string, error) {
	dir := root
	if e.Nested() {
		dir = workDir(e, root)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	var paths []string
	for _, f := range shared {
		if err := copyIn(f, dir); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
		paths = append(paths, filepath.Join(dir, f.Name))
	}
	for _, f := range e.Files {
		if err := unpack(f, root, in); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
		paths = append(paths, filepath.Join(root, filepath.FromSlash(f.Name)))
	}
	// Attributes come last, and children before parents: creating a file changes its directory's
	// time, and a directory's mode can forbid access to its entries.
	for _, f := range e.Shared {
		if err := f.Attrs.Apply(filepath.Join(dir, filepath.FromSlash(f.Name))); err != nil {
			return nil, err
		}
	}
	for _, f := range slices.Backward(e.Files) {
		if err := f.Attrs.Apply(filepath.Join(root, filepath.FromSlash(f.Name))); err != nil {
			return nil, err
		}
	}
	return paths, nil
}

// workDir returns the command's working directory.
func workDir(e *shellcmd.Command, root string) string {
	if filepath.IsAbs(e.Dir) {
		return e.Dir
	}
	return filepath.Join(root, filepath.FromSlash(e.Dir))
}

// unpack writes one of a command's files or directories, and creates its parents.
func unpack(f shellcmd.File, folder string, content io.Reader) error {
	path := filepath.Join(folder, filepath.FromSlash(f.Name))
	if f.Folder {
		return os.MkdirAll(path, 0o700)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return createFile(path, f.Exec, content, f.Size)
}

// copyIn copies one of a program's files, because a link would let the program modify the original.
func copyIn(f File, folder string) error {
	src, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	defer src.Close()
	info, err := src.Stat()
	if err != nil {
		return err
	}
	return createFile(filepath.Join(folder, f.Name), f.Exec, src, info.Size())
}

// createFile writes a new file in a task's directory.
func createFile(path string, executable bool, content io.Reader, size int64) error {
	mode := os.FileMode(0o600)
	if executable {
		mode = 0o700
	}
	to, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = io.CopyN(to, content, size)
	return errors.Join(err, to.Close())
}

// maxMissing bounds the missing files that a report names, so that its ending fits into one part.
const maxMissing = 16

// returnFiles adds the requested files below dir to the report, and notes those that are missing.
func returnFiles(e *shellcmd.Command, dir string, w *shellcmd.ReportWriter, end *shellcmd.Outcome) error {
	missing := func(name string) {
		if len(end.Missing) < maxMissing {
			end.Missing = append(end.Missing, strings.ToValidUTF8(name, "?"))
		}
	}
	for i, name := range e.Returns {
		found, err := report(e.ReturnName(i), filepath.Join(dir, filepath.FromSlash(name)), w, missing)
		if err != nil {
			return err
		}
		if !found {
			missing(name)
		}
	}
	return nil
}

// report writes a file, or a directory and everything in it, to the report. It calls missing for
// the entries of a directory that it cannot read.
func report(name, path string, w *shellcmd.ReportWriter, missing func(string)) (found bool, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return false, nil
	}
	if !info.IsDir() {
		return reportFile(name, path, info, w)
	}
	if err := w.File(shellcmd.File{Name: name, Folder: true}, strings.NewReader("")); err != nil {
		return false, err
	}
	in, err := os.ReadDir(path)
	if err != nil {
		return false, nil
	}
	for _, d := range in {
		if !d.IsDir() && !d.Type().IsRegular() { // a link could form a cycle or lead outside the directory
			continue
		}
		entry := name + "/" + d.Name()
		found, err := report(entry, filepath.Join(path, d.Name()), w, missing)
		if err != nil {
			return false, err
		}
		if !found {
			missing("a readable " + entry)
		}
	}
	return true, nil
}

func reportFile(name, path string, info fs.FileInfo, w *shellcmd.ReportWriter) (found bool, err error) {
	if !info.Mode().IsRegular() {
		return false, nil
	}
	// In a shared directory, another command may have replaced the file with a named pipe.
	from, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false, nil
	}
	defer from.Close()
	return true, w.File(shellcmd.Describe(name, info), from)
}
