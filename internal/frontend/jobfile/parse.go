package jobfile

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/frontend/schema"
)

// MaxFile bounds the size of a job file.
const MaxFile = 1 << 20

// Options holds settings from outside the file. Zero values are the defaults.
type Options struct {
	Inputs     []string // replaces the paths of the job's in
	Partitions int      // for verbs that set none: a number or Auto; the default is the file's value
	Split      int64    // the split size with which the caller replaces the job's
	Mesh       Mesh     // the default has one slot, and knows no sizes
	Disk       Disk     // the default is the local file system
	// Files lists the inputs of a job that uses column names. The default is schema.Local.
	Files schema.Lister
	// SizeOfURL returns the size of what an http://, https:// or s3:// URL selects. If it is set, inputs and
	// files may be such URLs, which the caller must fetch.
	SizeOfURL func(url string) (int64, error)
	// Lookup returns an environment variable that the file names without a value. The default is
	// os.LookupEnv.
	Lookup func(name string) (string, bool)
	// Parts reports that each part of the result becomes a file of its own.
	Parts bool
	// FixedTasks keeps the default at one partition, for a job whose tasks are reused or skipped one by one.
	FixedTasks bool
}

// Mesh describes where the job will run, for the choice of partitions.
type Mesh interface {
	// Slots returns the number of tasks that can run at once.
	Slots() int
	// Size estimates the size of an input in the shared tree, or of a CID. It returns 0 if that is unknown.
	Size(input string) int64
}

// oneSlot is the default Mesh.
type oneSlot struct{}

func (oneSlot) Slots() int        { return 1 }
func (oneSlot) Size(string) int64 { return 0 }

// Parse converts the text of a job file to a job. The file's name provides the base of relative
// paths and the default job name. Errors have the type *Mistakes.
func Parse(file string, text []byte, o Options) (api.JobSpec, error) {
	r := &reader{dir: filepath.Dir(localfile.Clean(file)), disk: o.Disk, lister: o.Files, lookup: o.Lookup, parts: o.Partitions}
	r.sizeOfURL = o.SizeOfURL
	r.fixedTasks = o.FixedTasks
	r.result = onOrder
	if o.Parts {
		r.result = onParts
	}
	r.mesh = o.Mesh
	if r.mesh == nil {
		r.mesh = oneSlot{}
	}
	if r.disk == nil {
		r.disk = osDisk{}
	}
	if r.lister == nil {
		r.lister = schema.Local
	}
	if r.lookup == nil {
		r.lookup = os.LookupEnv
	}
	var spec api.JobSpec
	if root := r.document(text); root != nil {
		spec = r.job(root, o)
		spec.Name = cmp.Or(spec.Name, strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)))
	}
	if len(r.mistakes) == 0 {
		return spec, nil
	}
	all := &Mistakes{File: file, All: r.mistakes}
	all.sort()
	return api.JobSpec{}, all
}

// document returns the file's only YAML document, or nil after reporting an error.
func (r *reader) document(text []byte) *yaml.Node {
	at := func(line, column int, format string, args ...any) *yaml.Node {
		r.fail(&yaml.Node{Line: line, Column: column}, format, args...)
		return nil
	}
	switch {
	case len(text) > MaxFile:
		return at(1, 1, "the file is larger than %d bytes: a job file names its data and does not contain it", MaxFile)
	case !utf8.Valid(text):
		line, column := invalidAt(text)
		return at(line, column, "the file is not valid UTF-8")
	}
	d := yaml.NewDecoder(strings.NewReader(string(text)))
	var doc, more yaml.Node
	if err := d.Decode(&doc); err != nil || len(doc.Content) == 0 || isNull(doc.Content[0]) {
		if line, column, why := syntax(text, err); why != "" {
			return at(line, column, "%s", why)
		}
		return at(1, 1, "the file is empty: a job needs stages")
	}
	if err := d.Decode(&more); err == nil {
		return at(more.Line, more.Column, "a second document begins here: a file describes one job")
	} else if line, column, why := syntax(text, err); why != "" {
		return at(line, column, "%s", why)
	}
	return doc.Content[0]
}

var syntaxError = regexp.MustCompile(`^yaml: (?:line (\d+): )?(.*)`)

// syntax locates and explains a YAML error. It returns an empty explanation for nil and io.EOF.
func syntax(text []byte, err error) (line, column int, why string) {
	if err == nil || errors.Is(err, io.EOF) {
		return 0, 0, ""
	}
	line, why = 1, err.Error()
	if m := syntaxError.FindStringSubmatch(why); m != nil {
		why = m[2]
		if n, err := strconv.Atoi(m[1]); err == nil {
			line = n
		}
	}
	lines := strings.Split(string(text), "\n")
	line = brokenLine(lines, min(max(1, line), len(lines)), err)
	is := lines[line-1]
	column = 1 + utf8.RuneCountInString(is[:len(is)-len(strings.TrimLeft(is, " \t"))])
	why = "invalid YAML: " + why
	if strings.HasPrefix(strings.TrimLeft(is, " "), "\t") {
		why += "; indent YAML with spaces, not tabs"
	}
	return line, column, why
}

// brokenLine returns the first line, from named on, at which a prefix of the text fails with the
// same error as the whole. The parser itself names the start of the enclosing list or mapping.
func brokenLine(lines []string, named int, whole error) int {
	return named + sort.Search(len(lines)-named, func(more int) bool {
		d := yaml.NewDecoder(strings.NewReader(strings.Join(lines[:named+more], "\n") + "\n"))
		var err error
		for err == nil { // ends with io.EOF at the latest
			err = d.Decode(new(yaml.Node))
		}
		return err.Error() == whole.Error()
	})
}

// invalidAt returns the position of the first invalid UTF-8 in text.
func invalidAt(text []byte) (line, column int) {
	line, column = 1, 1
	for len(text) > 0 {
		c, size := utf8.DecodeRune(text)
		if c == utf8.RuneError && size <= 1 {
			break
		}
		column++
		if c == '\n' {
			line, column = line+1, 1
		}
		text = text[size:]
	}
	return line, column
}
