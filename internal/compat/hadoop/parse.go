package hadoop

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/protocol"
)

// Request is a parsed Hadoop Streaming command line.
type Request struct {
	Dir     string // the node's directory (--dir), which is not a Hadoop option
	Help    bool
	Verbose bool
	Safe    bool
	Output  string // the new directory for the result

	// PythonEnv is the value of --python-env, which is not a Hadoop option.
	PythonEnv string

	mapper, combiner, reducer string
	inputs                    []string
	files                     []shipped
	env                       []string // NAME=VALUE, from -cmdenv
	secrets                   []string
	policy                    protocol.Policy // only its verification
	network                   bool
	conf                      conf
	notes                     []string
}

// shipped is a file that is placed in each task's directory under a name.
type shipped struct{ path, name string }

// ships reports whether a shipped file has the name.
func (r *Request) ships(name string) bool {
	return slices.ContainsFunc(r.files, func(f shipped) bool { return f.name == name })
}

// Parse parses the arguments of a command line.
func Parse(args []string) (*Request, error) {
	r := &Request{conf: conf{reduces: 1, mapKeyFields: 1, set: map[string]string{}}}
	for len(args) > 0 {
		rest, err := r.option(args)
		if err != nil {
			return nil, err
		}
		args = rest
	}
	if r.Help {
		return r, nil
	}
	return r, r.check()
}

// option parses one option with its arguments, and returns the remaining arguments.
func (r *Request) option(args []string) ([]string, error) {
	text := args[0]
	switch dir, isDir := strings.CutPrefix(text, "--dir="); {
	case isDir:
		r.Dir = dir
		return args[1:], nil
	case strings.HasPrefix(text, "-D") && len(text) > 2:
		return args[1:], r.conf.define(text[2:])
	}
	name, options := strings.TrimPrefix(strings.TrimPrefix(text, "-"), "-"), r.options()
	i := slices.IndexFunc(options, func(o option) bool { return o.name == name })
	switch {
	case name == text:
		return nil, fmt.Errorf("expected an option, not %s: quote a command of several words, as in -mapper 'awk -f m.awk'", text)
	case refused[name] != "":
		return nil, fmt.Errorf("the option %s is not supported: %s", text, refused[name])
	case i < 0:
		return nil, fmt.Errorf("unknown option %s", text)
	}
	o := options[i]
	switch {
	case o.arg == "":
		return args[1:], o.parse("")
	case len(args) < 2:
		return nil, fmt.Errorf("the option %s requires an argument, %s", text, o.arg)
	}
	end := 2
	for o.arg == paths && end < len(args) && !strings.HasPrefix(args[end], "-") {
		end++
	}
	for _, arg := range args[1:end] {
		if err := o.parse(arg); err != nil {
			return nil, fmt.Errorf("%s %s: %w", text, arg, err)
		}
	}
	return args[end:], nil
}

func (r *Request) check() error {
	switch {
	case len(r.inputs) == 0:
		return errors.New("no input: name a file, a directory or a pattern with -input")
	case r.Output == "":
		return errors.New("no output: name a new directory with -output")
	}
	path, err := localPath(r.Output)
	if err != nil {
		return fmt.Errorf("-output: %w", err)
	}
	r.Output = localfile.Clean(path)
	return r.conf.check(r)
}

// addFile adds a file to ship, given as PATH or PATH#NAME.
func (r *Request) addFile(text string) error {
	path, name, err := filePath(text)
	if err != nil {
		return err
	}
	if r.ships(name) {
		return fmt.Errorf("two files are named %s, but all files share the task's directory", name)
	}
	r.files = append(r.files, shipped{path, name})
	return nil
}

func (r *Request) addFiles(list string) error {
	for text := range strings.SplitSeq(list, ",") {
		if err := r.addFile(text); err != nil {
			return err
		}
	}
	return nil
}

func (r *Request) setReduces(value string) error {
	n, err := strconv.Atoi(value)
	if err != nil || n < 0 {
		return errors.New("the number of reduce tasks must be an integer of at least 0")
	}
	r.conf.reduces = n
	return nil
}

func (r *Request) addEnv(value string) error {
	name, _, ok := strings.Cut(value, "=")
	if !ok || name == "" {
		return errors.New("the value must have the form NAME=VALUE")
	}
	r.env = append(r.env, value)
	return nil
}
