package shelltext

import (
	"maps"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Use is what a script probably does with a path.
type Use int

// The uses.
const (
	Reads Use = iota
	Writes
	MakesDir
)

// Mention is a word of a script that may be a path.
type Mention struct {
	// Path is clean. It is absolute, or starts with "~", or is relative to where the script starts. A wildcard
	// also stands for a part that is known only when the script runs.
	Path string
	Use  Use
}

// Context tells [Script.Paths] what is known outside the script.
type Context struct {
	// Lookup returns an inherited variable or a positional parameter.
	Lookup func(name string) (value string, known bool)
	// Read returns the shell code at a path, or "" for any other file.
	Read func(path string) string

	called func(dir string, words ...string) // see [Script.Calls]
}

const (
	// maxIncluded bounds the other scripts that Paths reads.
	maxIncluded = 32
	// maxValue bounds the text of a word, which repeated assignments could double without end.
	maxValue = 4096
	// unknown stands for a part of a word, or for a working directory, that cannot be told.
	unknown = "*"
)

// Paths returns the words that may be paths, in order. It follows simple assignments, cd, and the scripts that
// this one runs or reads, as if every line ran once.
func (s *Script) Paths(c Context) []Mention {
	f := &pathFinder{Context: c, found: new([]Mention), included: new(int), dir: ".", variables: map[string]string{}}
	f.script(s)
	return *f.found
}

// pathFinder is the state of one shell.
type pathFinder struct {
	Context
	found     *[]Mention
	included  *int
	dir       string
	variables map[string]string
	read      []string // the variables that the current script expands
}

func (f *pathFinder) script(s *Script) {
	outer := f.read
	f.read, _ = s.variables()
	f.statements(s.statements)
	f.read = outer
}

func (f *pathFinder) statements(list []*syntax.Stmt) {
	for _, statement := range list {
		syntax.Walk(statement, f.visit)
	}
}

func (f *pathFinder) subshell() *pathFinder {
	sub := *f
	sub.variables = maps.Clone(f.variables)
	return &sub
}

func (f *pathFinder) visit(node syntax.Node) (descend bool) {
	switch node := node.(type) {
	case *syntax.Subshell:
		f.subshell().statements(node.Stmts)
		return false
	case *syntax.CmdSubst:
		f.subshell().statements(node.Stmts)
		return false
	case *syntax.Assign:
		f.assign(node)
	case *syntax.WordIter:
		for _, item := range node.Items {
			f.add(f.expand(item), Reads)
		}
		f.variables[node.Name.Value] = unknown
	case *syntax.Redirect:
		switch node.Op {
		case syntax.RdrIn:
			f.add(f.expand(node.Word), Reads)
		case syntax.RdrOut, syntax.AppOut, syntax.RdrAll, syntax.AppAll:
			f.add(f.expand(node.Word), Writes)
		default:
		}
	case *syntax.CallExpr:
		var words []string
		for _, word := range node.Args {
			words = append(words, f.expand(word))
		}
		f.command(words)
	}
	return true
}

// assign records a variable. One that the script never expands is meant for a program, which may read that path.
func (f *pathFinder) assign(a *syntax.Assign) {
	if a.Name == nil || a.Naked {
		return
	}
	value := unknown
	if a.Value != nil && !a.Append && a.Index == nil {
		value = f.expand(a.Value)
	}
	f.variables[a.Name.Value] = value
	f.note(a.Name.Value + "=" + value)
	if !slices.Contains(f.read, a.Name.Value) && strings.Contains(value, "/") {
		f.add(value, Reads)
	}
}

// add records a word, and returns it as a Mention.Path, or "".
func (f *pathFinder) add(word string, use Use) string {
	name := f.locate(word)
	if name != "" {
		*f.found = append(*f.found, Mention{name, use})
	}
	return name
}

func (f *pathFinder) locate(word string) string {
	switch rest, fromStart := strings.CutPrefix(word, startDir); {
	case fromStart:
		return path.Join(".", rest)
	case word == "" || strings.HasPrefix(word, unknown):
		return ""
	case path.IsAbs(word) || word == "~" || strings.HasPrefix(word, "~/"):
		return path.Clean(word)
	case f.dir == unknown:
		return ""
	}
	return path.Join(f.dir, word)
}

// command records the words of a simple command.
func (f *pathFinder) command(words []string) {
	if len(words) == 0 {
		return
	}
	f.note(words...)
	name, args := words[0], words[1:]
	if slices.Contains([]string{"rsync", "tar", "grep", "du"}, name) { // other programs may read such a file
		args = withoutExcluded(args)
	}
	operands := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return strings.HasPrefix(arg, "-") })
	switch name {
	case "echo", "printf", "set", "unset", "trap", "rm", "module", "ml", "conda", "mamba", "basename", "dirname":
	case "read":
		for _, variable := range operands {
			f.variables[variable] = unknown
		}
	case "cd", "pushd", "popd":
		f.changeDir(operands)
	case "mkdir":
		f.addAll(operands, MakesDir)
	case "touch", "tee":
		f.addAll(operands, Writes)
	case "cp", "mv", "rsync", "ln":
		last := max(0, len(operands)-1)
		f.addAll(operands[:last], Reads)
		f.addAll(operands[last:], Writes)
	case "git":
		if len(operands) > 0 && operands[0] != "clone" && operands[0] != "init" {
			f.add(startDir+"/.git", Reads)
		}
	case ".", "source":
		if len(operands) > 0 {
			f.include(f.add(operands[0], Reads))
		}
	default:
		if strings.Contains(name, "/") {
			f.run(f.add(name, Reads))
		}
		f.arguments(args)
	}
}

// withoutExcluded returns the arguments of a command without the paths that it is told to skip.
func withoutExcluded(args []string) (kept []string) {
	for i := 0; i < len(args); i++ {
		switch option, _, assigns := strings.Cut(args[i], "="); {
		case option != "--exclude" && option != "--exclude-dir":
			kept = append(kept, args[i])
		case !assigns:
			i++
		}
	}
	return kept
}

func (f *pathFinder) changeDir(operands []string) {
	to := ""
	if len(operands) > 0 {
		to = f.add(operands[0], Reads)
	}
	f.dir = to
	if to == "" {
		f.dir = unknown
	}
}

func (f *pathFinder) addAll(words []string, use Use) {
	for _, word := range words {
		f.add(word, use)
	}
}

// arguments records the arguments of a program. The value of an option such as -o or --output is written.
func (f *pathFinder) arguments(args []string) {
	option := ""
	for _, arg := range args {
		if key, value, assigns := strings.Cut(arg, "="); assigns && !strings.Contains(key, "/") {
			option, arg = key, value
		} else if strings.HasPrefix(arg, "-") {
			option = arg
			continue
		}
		if option == "-o" || strings.HasPrefix(strings.TrimLeft(option, "-"), "out") {
			f.add(arg, Writes)
		} else if name := f.add(arg, Reads); strings.HasSuffix(name, ".sh") {
			f.run(name)
		}
		option = ""
	}
}

// run follows a script that gets a shell and arguments of its own.
func (f *pathFinder) run(name string) {
	sub := f.subshell()
	for parameter := range strings.FieldsSeq("1 2 3 4 5 6 7 8 9") {
		sub.variables[parameter] = unknown
	}
	sub.include(name)
}

// include follows a script in this shell.
func (f *pathFinder) include(name string) {
	if name == "" || *f.included == maxIncluded {
		return
	}
	if code := f.Read(name); code != "" {
		*f.included++
		f.script(Parse(code))
	}
}
