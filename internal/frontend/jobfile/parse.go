package jobfile

import (
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/node"
)

// MaxFile bounds the size of a job file, which describes a job and holds no data.
const MaxFile = 1 << 20

// Options are what of a job does not stand in its file. The zero value of a field
// means its default.
type Options struct {
	Inputs     []string // read instead of what the file names for the job
	Partitions int      // of verbs that do not say; what the file says, or 1
	Disk       Disk     // that of this machine
	// Lookup finds an environment variable that the file names without a value.
	// os.LookupEnv.
	Lookup func(name string) (string, bool)
}

// Parse makes a job of the text of a file, whose name says where relative paths
// begin, and what the job is called that has no name. It fails with *Mistakes.
func Parse(file string, text []byte, o Options) (node.JobSpec, error) {
	r := &reader{dir: filepath.Dir(file), disk: o.Disk, lookup: o.Lookup, parts: o.Partitions}
	if r.disk == nil {
		r.disk = osDisk{}
	}
	if r.lookup == nil {
		r.lookup = os.LookupEnv
	}
	var spec node.JobSpec
	if root := r.document(text); root != nil {
		spec = r.job(root, o)
		if spec.Name == "" {
			spec.Name = strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
		}
	}
	if len(r.mistakes) == 0 {
		return spec, nil
	}
	all := &Mistakes{File: file, All: r.mistakes}
	all.sort()
	return node.JobSpec{}, all
}

// document is the one document of a file, or nil where there is none that can be
// read.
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
		return at(line, column, "this is not UTF-8")
	}
	d := yaml.NewDecoder(strings.NewReader(string(text)))
	var doc, more yaml.Node
	if err := d.Decode(&doc); err != nil || len(doc.Content) == 0 || isNull(doc.Content[0]) {
		if line, column, why := syntax(text, err); why != "" {
			return at(line, column, "%s", why)
		}
		return at(1, 1, "the file is empty: a job has stages")
	}
	switch err := d.Decode(&more); {
	case err == nil:
		return at(more.Line, more.Column, "a second document begins here: a file describes one job")
	default:
		if line, column, why := syntax(text, err); why != "" {
			return at(line, column, "%s", why)
		}
	}
	return doc.Content[0]
}

var syntaxError = regexp.MustCompile(`^yaml: (?:line (\d+): )?(.*)`)

// syntax says what is wrong with text that is no YAML; nothing for its end.
func syntax(text []byte, err error) (line, column int, why string) {
	if err == nil || err.Error() == "EOF" {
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
	why = "this is no YAML: " + why
	if strings.HasPrefix(strings.TrimLeft(is, " "), "\t") {
		why += "; YAML is indented with blanks, not with tabs"
	}
	return line, column, why
}

// brokenLine is the first line, from the one that the parser names, with which the text fails
// as the whole does. The parser names where the list or map begins that it was reading.
func brokenLine(lines []string, named int, whole error) int {
	return named + sort.Search(len(lines)-named, func(more int) bool {
		d := yaml.NewDecoder(strings.NewReader(strings.Join(lines[:named+more], "\n") + "\n"))
		var err error
		for err == nil { // it ends with io.EOF at the latest
			err = d.Decode(new(yaml.Node))
		}
		return err.Error() == whole.Error()
	})
}

// invalidAt is where text stops to be UTF-8.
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
