// Command compat checks that a source tree still offers what a release offered: the documented Go
// API, the HTTP routes and error codes, and the JSON fields.
//
//	compat [-write] SOURCE BASELINE
//
// SOURCE is the root of the module, and BASELINE is the directory that describes the release.
// Additions pass; removals and changes fail, and so does a missing baseline. With -write, compat
// records SOURCE as the baseline instead.
//
// BASELINE/accepted.txt lists the findings that are intended, each exactly as compat prints it.
package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// The files of a baseline.
const (
	goFile       = "go.txt"
	httpFile     = "http.txt"
	jsonFile     = "json.txt"
	acceptedFile = "accepted.txt"
)

// pythonPrefix starts the accepted findings that python/tests/test_released.py checks instead.
const pythonPrefix = "python: "

// flagPrefix starts those that TestReleasedCommands checks instead.
const flagPrefix = "flag: "

func main() {
	write := flag.Bool("write", false, "record SOURCE as the baseline")
	flag.Parse()
	if flag.NArg() != 2 {
		fmt.Fprintln(os.Stderr, "usage: compat [-write] SOURCE BASELINE")
		os.Exit(2)
	}
	action := check
	if *write {
		action = record
	}
	m, err := load(flag.Arg(0))
	if err == nil {
		err = action(m, flag.Arg(1))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "compat:", err)
		os.Exit(1)
	}
}

// module is a type-checked source tree.
type module struct {
	path     string
	root     string // its directory
	packages []*packages.Package
}

func load(dir string) (*module, error) {
	mode := packages.NeedName | packages.NeedFiles | packages.NeedModule | packages.NeedImports |
		packages.NeedTypes | packages.NeedSyntax | packages.NeedTypesInfo
	pkgs, err := packages.Load(&packages.Config{Dir: dir, Mode: mode}, "./...")
	if err != nil {
		return nil, fmt.Errorf("loading %s: %w", dir, err)
	}
	if packages.PrintErrors(pkgs) > 0 || len(pkgs) == 0 {
		return nil, fmt.Errorf("%s is not a module that compiles", dir)
	}
	return &module{path: pkgs[0].Module.Path, root: pkgs[0].Module.Dir, packages: pkgs}, nil
}

// under returns the packages in and below the given directories of the module.
func (m *module) under(dirs ...string) []*packages.Package {
	return slices.DeleteFunc(slices.Clone(m.packages), func(p *packages.Package) bool {
		return !slices.ContainsFunc(dirs, func(dir string) bool { return within(p.PkgPath, m.path+"/"+dir) })
	})
}

func within(path, root string) bool { return path == root || strings.HasPrefix(path, root+"/") }

// facts is a set of one-line statements about what a source tree offers.
type facts map[string]bool

func (f facts) add(format string, args ...any) { f[fmt.Sprintf(format, args...)] = true }

// offers reports whether a line of a baseline still holds. An optional JSON field may become one
// that is always present, but not the reverse.
func (f facts) offers(line string) bool { return f[line] || f[strings.TrimSuffix(line, optional)] }

// facts returns the facts for each file of a baseline. Those about Go cover only the given names.
func (m *module) facts(goNames []string) map[string]facts {
	return map[string]facts{goFile: goFacts(m, goNames), httpFile: httpFacts(m), jsonFile: jsonFacts(m, goNames)}
}

func record(m *module, baseline string) error {
	goNames, err := documentedNames(m)
	if err != nil {
		return err
	}
	for name, all := range m.facts(goNames) {
		text := strings.Join(slices.Sorted(maps.Keys(all)), "\n") + "\n"
		if err := os.WriteFile(filepath.Join(baseline, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func check(m *module, baseline string) error {
	goLines, err := readLines(filepath.Join(baseline, goFile))
	if err != nil {
		return fmt.Errorf("reading the baseline: %w", err)
	}
	var goNames []string
	for _, line := range goLines {
		name, _, _ := strings.Cut(line, " ")
		goNames = append(goNames, name)
	}

	findings := facts{}
	checked := 0
	for name, current := range m.facts(goNames) {
		lines, err := readLines(filepath.Join(baseline, name))
		if err != nil {
			return fmt.Errorf("reading the baseline: %w", err)
		}
		if len(lines) == 0 {
			return fmt.Errorf("the baseline's %s is empty", name)
		}
		checked += len(lines)
		for _, line := range lines {
			if !current.offers(line) {
				findings.add("%s: removed or changed", line)
			}
		}
	}
	accepted, err := readLines(filepath.Join(baseline, acceptedFile))
	if err != nil {
		return fmt.Errorf("reading the baseline: %w", err)
	}
	for _, line := range accepted {
		checkedElsewhere := strings.HasPrefix(line, pythonPrefix) || strings.HasPrefix(line, flagPrefix)
		if !findings[line] && !checkedElsewhere {
			findings.add("%s lists a change that no longer occurs: %s", acceptedFile, line)
		}
		delete(findings, line)
	}
	if len(findings) > 0 {
		return errors.New("incompatible with the release:\n" + strings.Join(slices.Sorted(maps.Keys(findings)), "\n"))
	}
	fmt.Printf("compatible: %d Go names, routes, error codes and JSON fields\n", checked)
	return nil
}

// readLines returns the lines of a file, except blank lines and comments.
func readLines(name string) ([]string, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool {
		return line == "" || strings.HasPrefix(line, "#")
	}), nil
}
