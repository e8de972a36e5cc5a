// Package nodefile reads and updates a node's config.yaml, which maps names to values or lists of
// values. The caller interprets the values.
//
// [Read] parses the file. [File.Remember] updates settings and preserves the rest of the user's
// text. The functions are safe for concurrent use, but only one process should write a file at a
// time.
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

	"github.com/meshnode/meshnode/internal/base/spelling"
)

const (
	// maxBytes bounds the size of a file, and maxValues the values of one setting.
	maxBytes  = 64 << 10
	maxValues = 256
)

// Setting is a name and its values.
type Setting struct {
	Name   string
	Values []string // exactly one, unless List is set
	List   bool
	Line   int // position of the value, starting at 1
	Column int
}

// File is a settings file, which need not exist yet.
type File struct {
	Path     string
	Settings []Setting // in file order

	text []byte // nil if the file does not exist
	root *yaml.Node
}

// Error is a mistake in a file, with its position.
type Error struct {
	Path         string
	Line, Column int // start at 1; 0 if unknown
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

// Read reads the file at path. A missing file has no settings. Read returns an *Error unless the
// file maps known names to values.
func Read(path string, known []string) (*File, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &File{Path: path}, nil
	}
	if err == nil && info.Size() > maxBytes {
		return nil, &Error{Path: path, Text: fmt.Sprintf("the file has %d bytes, and the limit is %d", info.Size(), maxBytes)}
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
		if bytes.HasPrefix(text, []byte("\t")) { // the parser omits the line number for line 1
			return nil, &Error{Path: path, Line: 1, Text: "invalid YAML: a line must not start with a tab"}
		}
		return nil, syntaxError(path, err)
	}
	if len(doc.Content) == 0 || isNull(doc.Content[0]) {
		return f, nil // comments only
	}
	if f.root = doc.Content[0]; f.root.Kind != yaml.MappingNode {
		return nil, f.errorAt(f.root, "expected lines such as slots: 4")
	}
	for i := 0; i+1 < len(f.root.Content); i += 2 {
		key, value := f.root.Content[i], f.root.Content[i+1]
		if !slices.Contains(known, key.Value) {
			return nil, f.errorAt(key, "unknown setting %.60q; did you mean %s?", key.Value, spelling.Nearest(key.Value, known))
		}
		if slices.ContainsFunc(f.Settings, func(s Setting) bool { return s.Name == key.Value }) {
			return nil, f.errorAt(key, "%s is set twice", key.Value)
		}
		s, err := f.setting(key, value)
		if err != nil {
			return nil, err
		}
		f.Settings = append(f.Settings, s)
	}
	return f, nil
}

// syntaxError converts a parser error, whose text has a line number but no column.
func syntaxError(path string, err error) error {
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	e := &Error{Path: path, Text: "invalid YAML: " + text}
	if after, found := strings.CutPrefix(text, "line "); found {
		number, rest, _ := strings.Cut(after, ": ")
		if line, err := strconv.Atoi(number); err == nil {
			e.Line, e.Text = line, "invalid YAML: "+rest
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
		return s, f.errorAt(value, "%s has %d values, and the limit is %d", s.Name, len(items), maxValues)
	}
	for _, item := range items {
		switch {
		case isNull(item):
			return s, f.errorAt(key, "%s has no value; remove the line to use the default", s.Name)
		case item.Kind != yaml.ScalarNode:
			return s, f.errorAt(item, "%s must be a value or a flat list of values", s.Name)
		}
		s.Values = append(s.Values, item.Value)
	}
	return s, nil
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

func (f *File) errorAt(at *yaml.Node, format string, args ...any) error {
	return &Error{Path: f.Path, Line: at.Line, Column: at.Column, Text: fmt.Sprintf(format, args...)}
}

// SettingError returns err as an *Error at the position of s.
func (f *File) SettingError(s Setting, err error) error {
	return &Error{Path: f.Path, Line: s.Line, Column: s.Column, Text: err.Error()}
}
