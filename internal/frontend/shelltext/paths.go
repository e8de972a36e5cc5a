package shelltext

import (
	"maps"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Use is what a script does with a path.
type Use int

// The uses.
const (
	Names    Use = iota // it passes the path to a program, which may read or write it
	Reads               // it needs the content, and may change it afterward
	Removes             // rm
	Appends             // >>
	Writes              // it replaces a file, or fills a directory
	MakesDir            // mkdir, which fails if the directory exists
	FillsDir            // mkdir -p
)

// IsOutput reports whether the script certainly writes to the path.
func (u Use) IsOutput() bool { return u >= Appends }

// Mention is a word of a script that may be a path.
type Mention struct {
	// Path is clean. It is absolute, or starts with "~", or is relative to where the script starts. A wildcard
	// also stands for a part that is known only when the script runs.
	Path string
	Use  Use
	// Optional means that the script may not get there, or copes if the path is missing, as in "cat a || true".
	Optional bool
	// Unlinks means that a link at the path would be removed or replaced, and not followed.
	Unlinks bool
	// IsGlob means that Path is a pattern as the script has written it, without an Unknown part.
	IsGlob bool
}

// Context tells [Script.Paths] what is known outside the script.
type Context struct {
	// Lookup returns an inherited variable.
	Lookup func(name string) (value string, known bool)
	// Read returns the shell code at a path, or "" for any other file.
	Read func(path string) string
	// Parsed, if set, keeps the code that Read has returned, for further calls.
	Parsed map[string]*Script

	called func(dir string, words ...string) // see [Script.Calls]
}

const (
	// maxIncluded bounds the other scripts that Paths reads.
	maxIncluded = 32
	// maxRepeats bounds the calls of functions and the rounds of loops that Paths follows.
	maxRepeats = 256
	// maxValue bounds the text of a word, which repeated assignments could double without end.
	maxValue = 4096
	// unknown stands for a part of a word, or for a working directory, that cannot be told.
	unknown = "\x01"
)

// Paths returns the words that may be paths, in order. It follows simple assignments, cd, functions, and the scripts
// that this one runs or reads, as if every line ran.
func (s *Script) Paths(c Context) []Mention {
	f := &pathFinder{Context: c, progress: new(progress), dir: ".", variables: map[string]string{}}
	f.shell(s)
	return f.found
}

// progress is what all shells of one search share.
type progress struct {
	found             []Mention
	included, repeats int
}

// pathFinder is the state of one shell.
type pathFinder struct {
	Context
	*progress
	dir       string
	variables map[string]string
	params    []string // $0, $1, ...; nil if they are unknown
	functions []*function
	read      []string // the variables that the current script expands
	optional  bool     // see Mention

	keepsFiles bool // the option noclobber is set
}

// function is a shell function.
type function struct {
	*syntax.FuncDecl
	isCalled bool
}

// shell follows a script to its end. Functions that it never calls may still run, as by trap or xargs.
func (f *pathFinder) shell(s *Script) {
	inherited := len(f.functions)
	f.script(s)
	for _, declared := range f.functions[inherited:] {
		if !declared.isCalled {
			sub := f.subshell()
			sub.optional = true
			sub.call(declared, nil)
		}
	}
}

func (f *pathFinder) script(s *Script) {
	outer := f.read
	f.read = s.expanded()
	f.statements(s.statements...)
	f.read = outer
}

func (f *pathFinder) statements(list ...*syntax.Stmt) {
	for _, statement := range list {
		syntax.Walk(statement, f.visit)
	}
}

func (f *pathFinder) subshell() *pathFinder {
	sub := *f
	sub.variables = maps.Clone(f.variables)
	sub.functions = slices.Clip(f.functions)
	return &sub
}

// optionally follows the parts of a node with Mention.Optional.
func (f *pathFinder) optionally(node syntax.Node) {
	outer := f.optional
	f.optional = true
	syntax.Walk(node, func(part syntax.Node) bool { return part == node || f.visit(part) })
	f.optional = outer
}

func (f *pathFinder) visit(node syntax.Node) (descend bool) {
	switch node := node.(type) {
	case *syntax.Subshell:
		f.subshell().statements(node.Stmts...)
	case *syntax.CmdSubst:
		f.subshell().statements(node.Stmts...)
	case *syntax.FuncDecl:
		f.functions = append(f.functions, &function{FuncDecl: node})
	case *syntax.IfClause, *syntax.CaseClause:
		f.optionally(node)
	case *syntax.BinaryCmd:
		if node.Op != syntax.OrStmt {
			return true
		}
		f.optionally(node)
	case *syntax.ForClause:
		return !f.loop(node)
	default:
		f.simple(node)
		return true
	}
	return false
}

// simple handles a node that needs no say in how its parts are followed.
func (f *pathFinder) simple(node syntax.Node) {
	switch node := node.(type) {
	case *syntax.Assign:
		f.assign(node)
	case *syntax.UnaryTest:
		if word, isWord := node.X.(*syntax.Word); isWord && isFileTest(node.Op.String()) {
			f.addOptional(f.expand(word), Reads)
		}
	case *syntax.Redirect:
		if use, isFile := redirections[node.Op]; isFile {
			name := f.expand(node.Word)
			if use == Writes && f.keepsFiles {
				f.addOptional(name, Reads)
			}
			f.add(name, use)
		}
	case *syntax.CallExpr:
		f.command(node.Args)
	}
}

var redirections = map[syntax.RedirOperator]Use{
	syntax.RdrIn: Reads, syntax.RdrInOut: Reads,
	syntax.RdrOut: Writes, syntax.RdrAll: Writes, syntax.RdrClob: Writes,
	syntax.AppOut: Appends, syntax.AppAll: Appends,
}

// loop follows a loop over words, once for each of them if they are few. It reports false for any other loop.
func (f *pathFinder) loop(clause *syntax.ForClause) bool {
	iter, isOverWords := clause.Loop.(*syntax.WordIter)
	if !isOverWords {
		return false
	}
	var values []string
	for _, item := range iter.Items {
		syntax.Walk(item, f.visit)
		values = append(values, f.expand(item))
		if hasWildcard(item) {
			f.add(f.expand(item), Reads)
		}
	}

	if len(values) == 0 || f.repeats+len(values) > maxRepeats {
		f.addAll(values, Names)
		values = []string{unknown}
	}
	f.repeats += len(values) - 1
	for _, value := range values {
		f.variables[iter.Name.Value] = value
		f.statements(clause.Do...)
	}
	return true
}

// call follows a function. Words are its name and its arguments, or nil if those are unknown.
func (f *pathFinder) call(declared *function, words []string) {
	if declared.isCalled && f.repeats >= maxRepeats {
		return
	}
	declared.isCalled = true
	f.repeats++

	outer := f.params
	f.params = nil
	if words != nil {
		f.params = slices.Concat([]string{paramAt(outer, 0)}, words[1:])
	}
	f.statements(declared.Body)
	f.params = outer
}

func paramAt(params []string, index int) string {
	if index >= len(params) {
		return unknown
	}
	return params[index]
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
		f.addOptional(value, Names)
	}
}

// add records a word, and returns it as a Mention.Path, or "".
func (f *pathFinder) add(word string, use Use) string {
	name := f.locate(word)
	if name != "" {
		isGlob := strings.ContainsAny(word, "*?[") && !strings.Contains(f.dir+word, unknown)
		f.found = append(f.found, Mention{Path: name, Use: use, Optional: f.optional, IsGlob: isGlob})
	}
	return name
}

func (f *pathFinder) addOptional(word string, use Use) {
	if f.add(word, use) != "" {
		f.found[len(f.found)-1].Optional = true
	}
}

func (f *pathFinder) addAll(words []string, use Use) {
	for _, word := range words {
		f.add(word, use)
	}
}

// locate returns the Mention.Path of a word. It is "" if the word starts with an unknown part, and so may be any path.
func (f *pathFinder) locate(word string) (name string) {
	switch rest, fromStart := strings.CutPrefix(word, startDir); {
	case fromStart:
		name = path.Join(".", rest)
	case word == "" || strings.HasPrefix(word, unknown):
		return ""
	case path.IsAbs(word) || word == "~" || strings.HasPrefix(word, "~/"):
		name = path.Clean(word)
	default:
		name = path.Join(f.dir, word)
	}
	if strings.HasPrefix(name, unknown) || strings.HasPrefix(word, "../") && f.dir == unknown {
		return ""
	}
	return strings.ReplaceAll(name, unknown, Unknown)
}

// run follows a script that gets a shell of its own. Words are its name and its arguments.
func (f *pathFinder) run(words []string) {
	if s := f.load(f.locate(words[0])); s != nil {
		sub := f.subshell()
		sub.params = words
		sub.shell(s)
	}
}

// runCode follows the code of sh -c. Params are the words that follow it.
func (f *pathFinder) runCode(code string, params []string) {
	if f.included == maxIncluded {
		return
	}
	f.included++
	sub := f.subshell()
	sub.params = params
	sub.shell(Parse(asCode.Replace(code)))
}

// asCode turns the marks in an expanded word into code that expands to them again.
var asCode = strings.NewReplacer(unknown, "$(:)", startDir, "${SLURM_SUBMIT_DIR}")

// load returns the shell script at a path, or nil.
func (f *pathFinder) load(name string) *Script {
	if name == "" || f.included == maxIncluded {
		return nil
	}
	s, isKnown := f.Parsed[name]
	if !isKnown {
		if code := f.Read(name); code != "" {
			s = Parse(code)
		}
		if f.Parsed != nil && len(f.Parsed) < maxIncluded {
			f.Parsed[name] = s
		}
	}
	if s != nil {
		f.included++
	}
	return s
}
