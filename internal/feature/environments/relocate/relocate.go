// Package relocate makes the copy of an installation work at another path, as conda does when it installs a
// package.
//
// The file sets of an installation have no symbolic links. They have a manifest instead, whose first line is the
// path to replace in the files, if any. Each further pair of lines is a link's target and its name.
//
// A Move is not safe for concurrent use.
package relocate

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// ManifestName is the name of the manifest in an installation.
	ManifestName = ".meshnode-links"
	// MaxManifest limits its size.
	MaxManifest = 16 << 20

	// placeholder is the length of the path under which conda builds its packages. In a binary file, it pads
	// the path that replaces that one with zeros.
	placeholder = 255
	// window is how much of a file is searched at once. It also bounds a path, and a string of a binary file.
	window = 256 << 10
	// maxResident is how much of a mapped file is copied before its pages are released.
	maxResident = 2 << 20
)

// Manifest describes an installation.
type Manifest struct {
	Prefix string
	Links  []Link
}

// Link is a symbolic link.
type Link struct{ Target, Name string }

// ParseManifest fails if a link names a target outside the installation.
func ParseManifest(text string) (m Manifest, err error) {
	lines := strings.Split(text, "\n")
	m.Prefix = lines[0]
	if len(m.Prefix) > window/2 {
		return m, errors.New("the environment's path is too long")
	}
	for rest := lines[1:]; len(rest) >= 2; rest = rest[2:] {
		l := Link{Target: rest[0], Name: rest[1]}
		reached := filepath.Join(filepath.Dir(l.Name), l.Target)
		if !filepath.IsLocal(l.Name) || !filepath.IsLocal(reached) || filepath.IsAbs(l.Target) {
			return m, fmt.Errorf("the link %q leads out of the environment", l.Name)
		}
		m.Links = append(m.Links, l)
	}
	return m, nil
}

// Move replaces one path with another. It replaces nothing if From is empty.
type Move struct {
	From, To string

	buffer []byte
}

var pythonScript = regexp.MustCompile(`^(#!/\S*/python[\d.]*t?)\s`)

// Rewrite replaces a file with a new one if it must change, and never writes to the old one. If python is set, a
// script that names any Python by its path gets that one.
func (m *Move) Rewrite(path, python string) (replaced bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	if found, err := m.search(f, python != ""); err != nil || !found {
		return false, err
	}

	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	// A library may be larger than the node's memory.
	data, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return false, fmt.Errorf("reading %s: %w", path, err)
	}
	defer func() { _ = unix.Munmap(data) }()

	isBinary := bytes.IndexByte(data, 0) >= 0
	if isBinary && runtime.GOOS == "darwin" { // which would reject the program's signature
		return false, nil
	}
	return true, replaceFile(path, info.Mode(), func(w io.Writer) {
		w = &releasingWriter{to: w, mapping: data}
		rest := data
		if line := pythonScript.FindSubmatch(data[:min(len(data), window)]); python != "" && line != nil {
			fmt.Fprint(w, "#!", python)
			rest = data[len(line[1]):]
		}
		if isBinary {
			m.patch(w, rest)
		} else {
			m.replace(w, rest)
		}
	})
}

// releasingWriter receives the copy of a mapped file, and keeps that file out of the process's resident memory.
// The mapping stays valid: a released page is mapped again when it is read.
type releasingWriter struct {
	to      io.Writer
	mapping []byte
	written int // since the last release
}

func (w *releasingWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.written += len(p)
	if w.written >= maxResident {
		_ = unix.Madvise(w.mapping, unix.MADV_DONTNEED) // a failure only costs memory
		w.written = 0
	}
	return n, err
}

// search reports whether a file has the old path, or with scripts whether it is one for Python.
func (m *Move) search(f *os.File, scripts bool) (found bool, err error) {
	if m.buffer == nil {
		m.buffer = make([]byte, window)
	}
	for offset := int64(0); ; offset += int64(window - len(m.From)) {
		n, err := f.ReadAt(m.buffer, offset)
		switch {
		case offset == 0 && scripts && pythonScript.Match(m.buffer[:n]), m.index(m.buffer[:n]) >= 0:
			return true, nil
		case err == io.EOF: // ReadAt does not wrap it
			return false, nil
		case err != nil || m.From == "":
			return false, err
		}
	}
}

// index returns the position of the old path, or -1.
func (m *Move) index(data []byte) int {
	if m.From == "" {
		return -1
	}
	return bytes.Index(data, []byte(m.From))
}

// copyUntilPath copies the bytes before the old path, one window at a time. It returns the rest, which is empty
// or starts with that path.
func (m *Move) copyUntilPath(w io.Writer, data []byte) (rest []byte) {
	for len(data) > 0 {
		searched := data[:min(len(data), window+len(m.From))]
		if start := m.index(searched); start >= 0 {
			_, _ = w.Write(data[:start])
			return data[start:]
		}
		n := min(len(data), window)
		_, _ = w.Write(data[:n])
		data = data[n:]
	}
	return nil
}

// replaceFile gives a path a new file. The writer that fill gets remembers its errors.
func replaceFile(path string, mode os.FileMode, fill func(io.Writer)) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	fill(w)
	return errors.Join(w.Flush(), f.Chmod(mode), f.Close())
}

// patch copies a binary file, with the new path in those strings that conda has padded.
func (m *Move) patch(w io.Writer, data []byte) {
	for data = m.copyUntilPath(w, data); len(data) > 0; data = m.copyUntilPath(w, data) {
		text, _, _ := bytes.Cut(data, []byte{0})
		rest := bytes.TrimLeft(data[len(text):], "\x00")
		field := data[:len(data)-len(rest)]
		data = rest

		var replaced bytes.Buffer
		if padded := len(field)-len(text) > placeholder-len(m.From); padded && len(text) <= window {
			m.replace(&replaced, text)
		}
		if 0 < replaced.Len() && replaced.Len() < len(field) {
			replaced.Write(make([]byte, max(0, len(text)-replaced.Len())))
			field = field[replaced.Len():] // only zeros remain
			_, _ = replaced.WriteTo(w)
		}
		_, _ = w.Write(field)
	}
}

// replace copies a text with the new path, except where the old one is only a part of another.
func (m *Move) replace(w io.Writer, text []byte) {
	for rest := m.copyUntilPath(w, text); len(rest) > 0; rest = m.copyUntilPath(w, rest) {
		before := text[:len(text)-len(rest)]
		rest = rest[len(m.From):]
		startsLongerName := len(rest) > 0 && continuesName(rest[0])
		if startsLongerName || endsInPath(before) {
			fmt.Fprint(w, m.From)
		} else {
			fmt.Fprint(w, m.To)
		}
	}
}

// endsInPath reports whether a slash after a text would continue a path, as after /usr, lib or $HOME. It would start
// one after an option such as -I, and in ${PREFIX:-/env}.
func endsInPath(text []byte) bool {
	start := len(text)
	for start > 0 && continuesName(text[start-1]) {
		start--
	}
	if start == len(text) {
		return false
	}
	isElement := start > 0 && text[start-1] == '/'
	isEscape := start > 0 && text[start-1] == '\\' && start == len(text)-1 // such as \n in a string
	return isElement || (text[start] != '-' && !isEscape)
}

func continuesName(c byte) bool {
	return strings.IndexByte("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-", c) >= 0
}
