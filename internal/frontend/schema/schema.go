// Package schema finds the columns of a job's inputs before the job is built, so that names become
// positions and a misspelled name is reported at once. It reads the header or footer of the first
// file. The other files are checked against it later.
//
// The package starts no goroutines.
package schema

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/core/data/split"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/feature/tables/parquetfile"
)

// File is one file of an input.
type File struct {
	Name  string // its full, slash-separated path
	Below string // its path below the input, or "" if it is the input
	// Read calls use with the file's content.
	Read func(use func(data io.ReaderAt, size int64) error) error
}

// Lister returns the files of an input in order.
type Lister func(input string) ([]File, error)

// Local is the Lister for local files and directories.
func Local(input string) (files []File, err error) {
	root, err := localfile.Abs(input)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(root)
	isSpecial := err == nil && !info.IsDir() && !info.Mode().IsRegular()
	switch {
	case input == "-" || isSpecial:
		return nil, fmt.Errorf("%s is a pipe, whose columns cannot be read in advance: list them, as in format: {csv: {columns: [city, amount]}}", input)
	case err != nil:
		return nil, err
	case !info.IsDir():
		return []File{localFile(root, "")}, nil
	}
	err = fs.WalkDir(os.DirFS(root), ".", func(below string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if !e.Type().IsRegular() {
			if target, err := os.Stat(filepath.Join(root, below)); err != nil || !target.Mode().IsRegular() {
				return nil // the import reports it
			}
		}
		files = append(files, localFile(root, below))
		return nil
	})
	return files, err
}

func localFile(root, below string) File {
	name := filepath.Join(root, below)
	return File{Name: filepath.ToSlash(name), Below: below, Read: func(use func(io.ReaderAt, int64) error) error {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close() // it is only read
		info, err := f.Stat()
		if err != nil {
			return err
		}
		return use(f, info.Size())
	}}
}

// tableFormats maps the metadata directories of transactional tables to their names. Such tables
// keep deleted and replaced files, so reading all of them would give wrong results.
var tableFormats = map[string]string{"_delta_log": "Delta Lake", ".hoodie": "Hudi"}

// each calls examine with the data files of the inputs, until it returns true.
func (list Lister) each(inputs []string, examine func(name string, data io.ReaderAt, size int64) (bool, error)) (found bool, err error) {
	for _, in := range inputs {
		files, err := list(in)
		if err != nil {
			return false, err
		}
		for _, f := range files {
			for dir := range strings.SplitSeq(f.Below, "/") {
				if format := tableFormats[dir]; format != "" {
					return false, fmt.Errorf("%s is a %s table, which is not supported: export it as plain Parquet files", in, format)
				}
			}
		}
		for _, f := range files {
			if split.IsHidden(f.Below) || len(inputs) > 1 && split.IsMetadata(f.Name) {
				continue
			}
			err := f.Read(func(data io.ReaderAt, size int64) (err error) {
				found, err = examine(f.Name, data, size)
				return err
			})
			if err != nil {
				return false, fmt.Errorf("%s: %w", f.Name, err)
			}
			if found {
				return true, nil
			}
		}
	}
	return false, nil
}

// IsParquet reports whether the first file of the inputs is meant to be Parquet, by its name or its
// first bytes.
func (list Lister) IsParquet(inputs []string) (is bool, err error) {
	_, err = list.each(inputs, func(name string, data io.ReaderAt, size int64) (bool, error) {
		head, err := io.ReadAll(io.NewSectionReader(data, 0, min(size, 1<<10)))
		magic := bytes.HasPrefix(head, []byte(parquetfile.Magic)) || bytes.HasPrefix(head, []byte(parquetfile.EncryptedMagic))
		is = strings.HasSuffix(name, ".parquet") || magic && split.IsBinary(head)
		return is || size > 0, err
	})
	return is, err
}

// Parquet returns the columns of the first file. It omits an outer column whose directory merely
// contains all the inputs, unless that column is named.
func (list Lister) Parquet(inputs []string, named ...string) (columns table.Schema, err error) {
	found, err := list.each(inputs, func(name string, data io.ReaderAt, size int64) (bool, error) {
		f, err := parquetfile.Open(name, data, size)
		if err == nil {
			columns = f.Schema()
		}
		return true, err
	})
	if err == nil && !found {
		err = fmt.Errorf("%s holds no Parquet file; names that begin with . or _ are skipped", inputs[0])
	}
	return slices.DeleteFunc(columns, func(c table.Column) bool {
		isNamed := slices.ContainsFunc(named, func(name string) bool { return csvfile.SameName(name, c.Name) })
		return c.Outer != "" && !isNamed && list.allInside(inputs, c.Outer)
	}), err
}

// allInside reports whether every input is somewhere inside a directory with the given name.
func (list Lister) allInside(inputs []string, dir string) bool {
	outside := func(f File) bool { return !strings.Contains("/"+strings.TrimSuffix(f.Name, f.Below), "/"+dir+"/") }
	return !slices.ContainsFunc(inputs, func(in string) bool {
		files, _ := list(in) // the submission reports an input that cannot be listed
		return slices.ContainsFunc(files, outside)
	})
}

// CSV returns the layout of the first file that has a header. Its names have no surrounding blanks,
// which also makes a reader ignore the blanks after each separator of a padded file.
func (list Lister) CSV(inputs []string, format csvfile.Format) (layout csvfile.Layout, err error) {
	format.Header = true
	found, err := list.each(inputs, func(name string, data io.ReaderAt, size int64) (bool, error) {
		text, err := split.OpenText(name, io.NewSectionReader(data, 0, size))
		if err != nil {
			return false, err
		}
		defer text.Close() // it is only read
		var head bytes.Buffer
		layout, err = format.Detect(csvfile.Head(text, &head))
		if bytes.HasPrefix(head.Bytes(), []byte(`{"`)) {
			err = errors.New("it holds JSON, not CSV: in a job file, name its fields with format: {jsonl: [a, b]}")
		}
		return layout.First != nil, err
	})
	if err == nil && !found {
		err = fmt.Errorf("%s is empty and has no header", inputs[0])
	}
	for i, name := range layout.First {
		layout.First[i] = strings.TrimSpace(name)
	}
	return layout, err
}
