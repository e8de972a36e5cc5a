package table

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/csvfile"
)

// MaxColumns bounds the columns that a job reads from a table.
const MaxColumns = 2048

// Type is what is known about the values of a column.
type Type string

// The types of columns. Those of CSV are Untyped unless the user gives a type.
const (
	Untyped   Type = ""
	Number    Type = "number"
	Text      Type = "text"
	Boolean   Type = "boolean"
	Date      Type = "date"
	Time      Type = "time"
	Timestamp Type = "timestamp"
)

// Column describes one column.
type Column struct {
	Name  string
	Type  Type
	Float bool // very large and very small numbers have an exponent
	// Outer is the KEY=VALUE directory that holds the value, if ordinary ones lie between it and the file.
	Outer string
	// Unread marks a column that the rows omit because no later step uses it. It stays in the
	// schema for error messages, and so that the names in a join do not depend on what is read.
	Unread bool
}

// KeyName returns the name under which a [Doubt] about the column's keys is reported. It is empty
// for the type text, whose values are meant as they are written.
func (c Column) KeyName() string {
	if c.Type == Text {
		return ""
	}
	return c.Name
}

// Schema lists the columns of a table in order.
type Schema []Column

// NewSchema returns a schema of untyped columns.
func NewSchema(names ...string) Schema {
	s := make(Schema, len(names))
	for i, name := range names {
		s[i].Name = name
	}
	return s
}

// Names returns the names of all columns.
func (s Schema) Names() []string {
	names := make([]string, len(s))
	for i, c := range s {
		names[i] = c.Name
	}
	return names
}

// Read returns the columns that the rows hold.
func (s Schema) Read() Schema {
	return slices.DeleteFunc(slices.Clone(s), func(c Column) bool { return c.Unread })
}

// Width returns the number of fields in a row.
func (s Schema) Width() int { return len(s.Read()) }

// Index returns the index in s of the column with a name. As in CSV headers, case and surrounding
// blanks matter only if several columns match without them.
func (s Schema) Index(name string) (int, error) {
	names := s.Names()
	at, err := csvfile.Select(names, []string{name})
	if err == nil {
		return at[0], nil
	}
	if slices.ContainsFunc(names, func(other string) bool { return csvfile.SameName(name, other) }) {
		return 0, fmt.Errorf("several columns have the name %q: rename all but one", name)
	}
	hint := csvfile.EncodingHint(names)
	if strings.ContainsAny(name, "+*/(|") || strings.Contains(name, " - ") {
		hint += "; " + sqlRemedy
	}
	return 0, fmt.Errorf("there is no column %q: the columns are %s%s", name, ListNames(names), hint)
}

// Find returns the column with a name, and the position of its field in a row.
func (s Schema) Find(name string) (c Column, field int, err error) {
	i, err := s.Index(name)
	if err != nil {
		return c, 0, err
	}
	if s[i].Unread {
		return c, 0, fmt.Errorf("the column %q was not read, which is a bug in meshnode", name)
	}
	return s[i], s[:i].Width(), nil
}

// ListNames formats column names for a message.
func ListNames(names []string) string {
	const shown = 100
	var parts []string
	for _, name := range names[:min(len(names), shown)] {
		if quoted := fmt.Sprintf("%.60q", name); name == "" || strings.ContainsAny(quoted, `\, `) || len(name) > 60 {
			name = quoted
		}
		parts = append(parts, name)
	}
	if len(names) > shown {
		parts = append(parts, fmt.Sprintf("and %d more", len(names)-shown))
	}
	return strings.Join(parts, ", ")
}
