package guest

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/exec/errand"
)

// unpack writes a file or folder that came with an errand, and the folders it lies in.
func unpack(f errand.File, folder string, content io.Reader) error {
	path := filepath.Join(folder, filepath.FromSlash(f.Name))
	if f.Folder {
		return os.MkdirAll(path, 0o700)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	mode := os.FileMode(0o600)
	if f.Exec {
		mode = 0o700
	}
	to, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = io.CopyN(to, content, f.Size)
	return errors.Join(err, to.Close())
}

// takeBack reports the files and folders that are wanted back, and those that are
// missing.
func takeBack(e *errand.Errand, dir string, w *errand.ReportWriter, end *errand.Ending) error {
	for _, name := range e.Returns {
		found, err := report(name, filepath.Join(dir, filepath.FromSlash(name)), w)
		if err != nil {
			return err
		}
		if !found {
			end.Missing = append(end.Missing, strings.ToValidUTF8(name, "?"))
		}
	}
	return nil
}

// report writes a file, or a folder with all files in it.
func report(name, path string, w *errand.ReportWriter) (found bool, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return false, nil
	}
	if !info.IsDir() {
		return reportFile(name, path, info, w)
	}
	if err := w.File(errand.File{Name: name, Folder: true}, strings.NewReader("")); err != nil {
		return false, err
	}
	in, err := os.ReadDir(path)
	if err != nil {
		return false, nil
	}
	for _, d := range in {
		if d.Type() == fs.ModeSymlink { // it may lead round in a circle, or out of the folder
			continue
		}
		if _, err := report(name+"/"+d.Name(), filepath.Join(path, d.Name()), w); err != nil {
			return false, err
		}
	}
	return true, nil
}

func reportFile(name, path string, info fs.FileInfo, w *errand.ReportWriter) (found bool, err error) {
	if !info.Mode().IsRegular() {
		return false, nil
	}
	from, err := os.Open(path)
	if err != nil {
		return false, nil
	}
	defer from.Close()
	return true, w.File(errand.File{Name: name, Size: info.Size(), Exec: info.Mode()&0o111 != 0}, from)
}

const (
	// maxLeft bounds the files that are named of those that a command leaves behind,
	// and maxSearched those that are looked at.
	maxLeft     = 3
	maxSearched = 1000
)

// leftBehind are files that a command made or changed in its folder, the first few: it
// is removed, and whoever thought that they would stay shall hear of it. What
// interpreters and editors leave is not what anybody wanted.
func leftBehind(folder string, began time.Time, brought []errand.File, laid []File) []string {
	known := map[string]bool{}
	for _, f := range brought {
		known[f.Name] = true
	}
	for _, f := range laid {
		known[f.Name] = true
	}
	var left []string
	searched := 0
	_ = filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		if searched++; searched > maxSearched || len(left) == maxLeft {
			return fs.SkipAll
		}
		if err != nil || path == folder {
			return nil
		}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "__pycache__") {
			return fs.SkipDir
		}
		info, err := d.Info()
		if err != nil || !info.Mode().IsRegular() || info.Size() == 0 || strings.HasPrefix(d.Name(), ".") {
			return nil
		}
		name := filepath.ToSlash(strings.TrimPrefix(path, folder+string(filepath.Separator)))
		if !known[name] || info.ModTime().After(began) {
			left = append(left, strings.ToValidUTF8(name, "?"))
		}
		return nil
	})
	return left
}
