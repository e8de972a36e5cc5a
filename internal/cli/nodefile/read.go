// Package nodefile reads and writes the settings of a node that stand in a file of its
// folder, config.yaml: a mapping of names to a value, or to a list of values. What they
// mean is the caller's business.
//
// Enter it through [Read]. [File.Remember] writes settings and leaves everything else in
// the file as its owner wrote it. Functions may be called from any goroutine, but only one
// process should write a file at a time.
package nodefile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/internal/spelling"
)

const (
	// maxBytes bounds a file, and maxValues the values of one setting.
	maxBytes  = 64 << 10
	maxValues = 256
)

// Setting is a name and its values.
type Setting struct {
	Name   string
	Values []string // one, unless List
	List   bool
	Line   int // from 1, where the value begins
	Column int
}

// File is a file of settings, or the place of one.
type File struct {
	Path     string
	Settings []Setting // in the order of the file

	text []byte // nil when there is no file
	root *yaml.Node
}

// Error is something that is wrong in a file, and where.
type Error struct {
	Path         string
	Line, Column int // from 1; 0 where they are not known
	Text         string
}

func (e *Error) Error() string {
	switch {
	case e.Line == 0:
		return e.Path + ": " + e.Text
	case e.Column == 0:
		return fmt.Sprintf("%s:%d: %s", e.Path, e.Line, e.Text)
	}
	return fmt.Sprintf("%s:%d:%d: %s", e.Path, e.Line, e.Column, e.Text)
}

// Read reads the file at path; one that is not there has no settings. It fails with an
// *Error for what is no mapping of known names to values.
func Read(path string, known []string) (*File, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &File{Path: path}, nil
	}
	if err == nil && info.Size() > maxBytes {
		return nil, &Error{Path: path, Text: fmt.Sprintf("it has %d bytes, at most %d", info.Size(), maxBytes)}
	}
	var text []byte
	if err == nil {
		text, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the node's settings: %w", err)
	}
	return parse(path, text, known)
}

func parse(path string, text []byte, known []string) (*File, error) {
	f := &File{Path: path, text: text}
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		if bytes.HasPrefix(text, []byte("\t")) { // the parser does not name the first line
			return nil, &Error{Path: path, Line: 1, Text: "this is no YAML: a line must not begin with a tab"}
		}
		return nil, malformed(path, err)
	}
	if len(doc.Content) == 0 || isNull(doc.Content[0]) {
		return f, nil // comments only
	}
	if f.root = doc.Content[0]; f.root.Kind != yaml.MappingNode {
		return nil, f.wrong(f.root, "it should hold lines like slots: 4")
	}
	for i := 0; i+1 < len(f.root.Content); i += 2 {
		key, value := f.root.Content[i], f.root.Content[i+1]
		if !slices.Contains(known, key.Value) {
			return nil, f.wrong(key, "there is no setting %.60q; did you mean %s?", key.Value, spelling.Nearest(key.Value, known))
		}
		if slices.ContainsFunc(f.Settings, func(s Setting) bool { return s.Name == key.Value }) {
			return nil, f.wrong(key, "%s stands here twice", key.Value)
		}
		s, err := f.setting(key, value)
		if err != nil {
			return nil, err
		}
		f.Settings = append(f.Settings, s)
	}
	return f, nil
}

// malformed is an error of the parser, which tells the line in its text, and no column.
func malformed(path string, err error) error {
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	e := &Error{Path: path, Text: "this is no YAML: " + text}
	if after, found := strings.CutPrefix(text, "line "); found {
		number, rest, _ := strings.Cut(after, ": ")
		if line, err := strconv.Atoi(number); err == nil {
			e.Line, e.Text = line, "this is no YAML: "+rest
		}
	}
	return e
}

// setting reads one value, or a list of them.
func (f *File) setting(key, value *yaml.Node) (Setting, error) {
	s := Setting{Name: key.Value, Line: value.Line, Column: value.Column}
	items := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode {
		s.List, items = true, value.Content
	}
	if len(items) > maxValues {
		return s, f.wrong(value, "%s has %d values, at most %d", s.Name, len(items), maxValues)
	}
	for _, item := range items {
		switch {
		case isNull(item):
			return s, f.wrong(key, "%s has no value; remove the line to have the default", s.Name)
		case item.Kind != yaml.ScalarNode:
			return s, f.wrong(item, "%s takes a value or a list of them, and no more than that", s.Name)
		}
		s.Values = append(s.Values, item.Value)
	}
	return s, nil
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

func (f *File) wrong(at *yaml.Node, format string, args ...any) error {
	return &Error{Path: f.Path, Line: at.Line, Column: at.Column, Text: fmt.Sprintf(format, args...)}
}

// Wrong is an error about a setting's value.
func (f *File) Wrong(s Setting, err error) error {
	return &Error{Path: f.Path, Line: s.Line, Column: s.Column, Text: err.Error()}
}
