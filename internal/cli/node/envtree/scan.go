// Package envtree lists the files of an environment as file sets, from which a node makes a copy that works at
// another path; see package relocate.
//
// A [Listing] does not change after [Scan], and is safe for concurrent use.
package envtree

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/environments/relocate"
	"github.com/meshnode/meshnode/internal/frontend/localset"
)

// partFiles keeps a set, with the directories above its files, below fileset.MaxEntries.
const partFiles = 20_000

// Selection says which files make up an environment. Names are relative to Root.
type Selection struct {
	Root string                 // absolute
	Skip func(name string) bool // reports the files and directories that are not part of it
	// Temporary means that no file mentions Root, so that the sets need not depend on it.
	Temporary bool
}

// Listing describes the files of an environment.
type Listing struct {
	Parts []Part
	// Omitted names each file that cannot travel, with the reason.
	Omitted []string
	// Cleaned names the files that travel without the credentials in their URLs or variables.
	Cleaned []string
}

// Part is the content of one file set.
type Part []entry

type entry struct {
	name string
	path string      // of the local file
	info fs.FileInfo // nil for an added file
	text string      // the content of an added file
	edit *localset.Edit
}

type scanner struct {
	Selection
	real    string // Root without links
	entries []entry
	links   strings.Builder
	omitted []string
	cleaned []string
}

// Scan lists the directory of an environment.
func Scan(selection Selection) (*Listing, error) {
	real, err := filepath.EvalSymlinks(selection.Root)
	if err != nil {
		return nil, err
	}
	s := &scanner{Selection: selection, real: real}
	if err := s.addDirectory(""); err != nil {
		return nil, err
	}
	s.entries = append(s.entries, entry{name: relocate.ManifestName, text: s.installedAt() + "\n" + s.links.String()})
	listing := newListing(s.entries)
	listing.Omitted = s.omitted
	listing.Cleaned = s.cleaned
	return listing, nil
}

func (s *scanner) addDirectory(dir string) error {
	children, err := os.ReadDir(filepath.Join(s.real, dir))
	if err != nil {
		return err
	}
	if len(children) == 0 && dir != "" {
		return s.addFile(dir)
	}
	for _, child := range children {
		name := filepath.Join(dir, child.Name())
		generated := child.Name() == bytecodeDir || name == relocate.ManifestName
		if generated || s.Skip(name) {
			continue
		}
		if err := s.add(name, child.Type()); err != nil {
			s.omitted = append(s.omitted, fmt.Sprintf("%s (%v)", name, cmp.Or(errors.Unwrap(err), err)))
		}
	}
	return nil
}

func (s *scanner) add(name string, kind fs.FileMode) error {
	switch {
	case strings.Contains(name, "\n"):
		return errors.New("its name has a line break")
	case s.isCredential(name):
		return errors.New("may hold credentials")
	case kind.IsDir():
		return s.addDirectory(name)
	case kind&fs.ModeSymlink != 0:
		return s.addLink(name)
	}
	return s.addFile(name)
}

// addLink keeps a link to a part of the environment, and replaces a link to another file with that file.
func (s *scanner) addLink(name string) error {
	path := filepath.Join(s.real, name)
	target, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it leads nowhere here either
	}
	if err != nil {
		return err
	}
	inside, _ := filepath.Rel(s.real, target) // both are absolute
	if shellcmd.Inside(inside) && inside != "." && !strings.Contains(inside, "\n") {
		relative, _ := filepath.Rel(filepath.Dir(path), target)
		fmt.Fprintf(&s.links, "%s\n%s\n", relative, name)
		return nil
	}
	if info, err := os.Stat(target); err == nil && info.IsDir() {
		return fmt.Errorf("a link to the directory %s", target)
	}
	return s.addFile(name)
}

// addFile adds a regular file or an empty directory.
func (s *scanner) addFile(name string) error {
	path := filepath.Join(s.real, name)
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.IsDir() && !info.Mode().IsRegular() {
		return errors.New("not a regular file")
	}
	if err := unix.Access(path, unix.R_OK); err != nil {
		return err
	}
	if clean := cleanerOf(name); clean != nil && !info.IsDir() {
		if isAdded, err := s.addCleaned(name, clean); isAdded || err != nil {
			return err
		}
	}
	s.entries = append(s.entries, entry{name: name, path: path, info: info})
	return nil
}

// installedAt returns the path by which the files name their environment. If Root leads through a link,
// the installer may have used either path.
func (s *scanner) installedAt() string {
	const searched = 4 << 10
	if s.Temporary {
		return ""
	}
	mentionsRoot := func(e entry) bool {
		if filepath.Dir(e.name) != "bin" {
			return false
		}
		head, _ := disk.ReadHead(e.path, searched) // sending reports a file that cannot be read
		return bytes.Contains(head, []byte(s.Root))
	}
	if s.Root == s.real || slices.ContainsFunc(s.entries, mentionsRoot) {
		return s.Root
	}
	return s.real
}

// Files returns the entries of the part's set.
func (p Part) Files() []localset.File {
	files := make([]localset.File, len(p))
	for i, e := range p {
		files[i] = localset.File{Describe: e.describe, Info: e.info, Text: e.text, Edit: e.edit}
		if e.info != nil && !e.info.IsDir() {
			files[i].Path = e.path
		}
	}
	return files
}

// describe returns the entry for a version of its file, which is nil for an added one. All have one time, so that
// equal files form equal sets.
func (e entry) describe(info fs.FileInfo) shellcmd.File {
	f := shellcmd.File{Name: e.name, Size: int64(len(e.text)), Exec: strings.HasPrefix(e.text, "#!")}
	if info != nil {
		f = shellcmd.Describe(e.name, info)
	}
	f.Attrs = shellcmd.NewAttrs(0o644, disk.SharedTime)
	if f.Exec || f.Folder {
		f.Attrs = shellcmd.NewAttrs(0o755, disk.SharedTime)
	}
	return f
}
