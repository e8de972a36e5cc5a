package plan

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/compat/parallel"
)

// defaultBlock is the default size of a block of --pipe.
const defaultBlock = 1 << 20

var unescape = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r", `\t`, "\t", `\0`, "\x00").Replace

// inputSources describes the input sources: those of -a, then those after the command, and standard input
// if there are no others.
func (o *Options) inputSources(after []parallel.Source) (parallel.Input, error) {
	in := parallel.Input{Link: o.Link, Header: o.Header != "", Limit: parallel.Batch{Size: o.perJob()}.Limit()}
	for _, name := range o.Files {
		in.Sources = append(in.Sources, parallel.Source{File: name})
	}
	if in.Sources = append(in.Sources, after...); len(in.Sources) == 0 && !o.PipePart {
		in.Sources = []parallel.Source{{File: "-"}}
	}
	stdins := 0
	for _, s := range in.Sources {
		if s.File == "-" {
			stdins++
		}
	}
	oneFile := len(in.Sources) == 1 && in.Sources[0].File != ""
	switch {
	case stdins > 1:
		return in, errors.New("standard input can be used as only one input source")
	case o.PipePart && !oneFile:
		return in, errors.New("--pipepart needs exactly one file: name it with -a FILE")
	case o.Pipe && !oneFile:
		return in, errors.New("with --pipe the input is standard input or one file, -a FILE")
	}
	var err error
	in.Format, err = o.format()
	return in, err
}

// format describes how a source is divided into records and columns.
func (o *Options) format() (parallel.Format, error) {
	f := parallel.Format{End: '\n', SkipBlank: o.NoEmpty, Continue: o.Given("max-lines"), Trim: o.Trim}
	switch end := unescape(o.Delimiter); {
	case o.Null:
		f.End = 0
	case len(end) == 1:
		f.End = end[0]
	case o.Given("delimiter"):
		return f, fmt.Errorf(`-d takes one character, or \n, \r, \t or \0, not %q`, o.Delimiter)
	default:
		f.Text = true
	}
	var err error
	switch {
	case o.Colsep != "":
		f.Trim = cmp.Or(o.Trim, "lr")
		if f.Columns, err = regexp.Compile(o.Colsep); err != nil {
			return f, fmt.Errorf("--colsep takes a regular expression in Go (RE2) syntax: %w", err)
		}
	case o.Header != "":
		f.Columns = regexp.MustCompile("\t")
	}
	return f, nil
}

// blocks describes how --pipe cuts its input.
func (o *Options) blocks() (parallel.Blocks, error) {
	b := parallel.Blocks{
		Size: cmp.Or(int(o.Block), defaultBlock), Start: unescape(o.RecStart), End: unescape(o.RecEnd),
		Group: o.MaxLines, Extend: o.PipePart,
	}
	if o.RecStart != "" && !o.Given("recend") {
		b.End = ""
	}
	if o.Given("max-replace-args") {
		b.Records = o.MaxReplace
	}
	if b.Start+b.End == "" && (b.Records > 0 || b.Group > 1) {
		return b, errors.New("-N and -L count records, so --recend and --recstart must not both be empty")
	}
	var err error
	if o.Header == ":" {
		b.Header = 1
	} else if b.Header, err = strconv.Atoi(cmp.Or(o.Header, "0")); err != nil || b.Header < 0 {
		return b, fmt.Errorf("with --pipe, --header takes a number of lines, or : for one; not %q", o.Header)
	}
	return b, nil
}

// open opens an input source.
func (p *Plan) open(name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(p.stdin), nil
	}
	if err := location.Check(name); err != nil {
		return nil, err
	}
	return os.Open(name)
}
