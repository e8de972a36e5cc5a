package main

import (
	"path"
	"regexp"
	"strings"
)

const (
	rules = "internal/testkit/rules"
	// foundations are the files on which every check depends.
	foundations = "go.mod go.sum staticcheck.conf .ci/run .ci/steps"
)

// planChanged returns the checks for changed files.
//
// Go's imports decide which packages are linted and tested. They cannot decide among the program's e2e tests
// and the Python tests, which all run the whole program. There, a file selects the tests of its [areas], and a
// source file that is in no area selects them all.
func planChanged(t *tree, changed []string) plan {
	p := newPlan(t)
	for _, file := range changed {
		if matches(foundations, file) {
			return planAll(t)
		}
		p.add(quick, rules)
		p.addSteps(file)
		p.addAreas(file)
		switch {
		case matches(".ci", file):
		case matches("README.md docs", file):
			p.addPage(file)
		case matches(pythonTests, file):
			p.addPythonTest(file)
		case t.isCompiled(file):
			p.addSource(file)
		case matches("python", file):
			p.addPythonSource(file)
		default:
			p.addGoTest(file)
		}
	}
	return p
}

// addSteps adds the linters that read a file.
func (p plan) addSteps(file string) {
	if path.Ext(file) == ".sh" || matches(".ci packaging docs/recipes internal/compat/slurm/shims", file) {
		p.add(step, "shell")
	}
	if matches("python docs/recipes", file) {
		p.add(step, "python")
	}
	if matches(".ci/web .ci/site internal/server/webui/static", file) {
		p.add(step, "web")
	}
	if matches("README.md CONTRIBUTING.md docs mkdocs.yml .ci/site", file) {
		p.add(step, "site")
	}
	if isGo(file) {
		p.add(step, "format")
	}
	if isGo(file) || matches(".ci python", file) { // a new or deleted file may leave the areas out of date
		p.add(step, "tools")
	}
	isGoSource := isGo(file) && p.isCompiled(file)
	if isGoSource || matches(".ci", file) {
		p.add(step, "compat")
	}
}

func (p plan) addAreas(file string) {
	for _, a := range areasOf(file) {
		p.addE2E(program, a.e2e)
		p.add(python, p.glob(pythonTests, a.python)...)
		p.add(quick, p.glob(".", a.packages)...)
	}
}

// addPage adds the tests that read a page, and the page's own examples.
func (p plan) addPage(file string) {
	p.add(quick, program)
	if matches(runnablePages, file) && p.exists(file) {
		p.addExamples(file)
	}
}

// addSource adds the checks for a file that is compiled into a package.
func (p plan) addSource(file string) {
	owner := p.owner(file)
	for _, dir := range p.dependents(owner) {
		p.add(quick, dir)
		if isGo(file) {
			p.add(lint, dir)
		}
		if dir != program || !inArea(file) {
			p.addE2E(dir, "*_test.go")
		}
	}

	if p.links(program, owner) && !inArea(file) {
		p.addAllPython()
	}
	if p.links("scheduler", owner) {
		p.addSimulations()
	}
	if p.links("node/script", owner) { // the nodes, and the client's steps with files
		p.add(step, "stories")
		p.addSeeds()
	}
	if p.links("internal/cli/demo", owner) || p.links("examples/embed", owner) {
		p.add(step, "demo")
	}
	if matches("python", file) {
		p.addPythonSource(file)
	}
}

// addGoTest adds the checks for a file that only the tests of its package can use.
func (p plan) addGoTest(file string) {
	dir := p.owner(file)
	if p.packages[dir] == nil {
		return
	}
	if isGo(file) {
		p.add(lint, dir)
	}
	if matches("scheduler", dir) {
		p.addSimulations()
	}
	if strings.Contains(file, "drawn") {
		p.add(step, "stories")
		p.addSeeds()
	}
	if !p.hasE2ETag(file) {
		p.add(quick, dir)
	}

	hasTests := strings.Contains(p.text(file), "\nfunc Test")
	if dir == program && hasTests {
		p.addE2E(dir, path.Base(file))
	} else if !inArea(file) {
		p.addE2E(dir, "*_test.go")
	}
}

// addPythonSource adds the checks for a file of the Python package.
func (p plan) addPythonSource(file string) {
	p.add(python, p.glob(pythonTests, "test_layout.py test_released.py")...)
	if !inArea(file) {
		p.addAllPython()
	}
}

// addPythonTest adds a file of Python tests and those that import it. Any test may use another kind of file.
func (p plan) addPythonTest(file string) {
	if !matches(pythonTests+"/test_*.py", file) {
		if !inArea(file) {
			p.addAllPython()
		}
		return
	}
	name := strings.TrimSuffix(path.Base(file), ".py")
	imports := regexp.MustCompile(`(?m)^(from|import) ` + regexp.QuoteMeta(name) + `\b`)
	for _, other := range p.glob(pythonTests, "test_*.py") {
		if other == file || imports.MatchString(p.text(other)) {
			p.add(python, other)
		}
	}
}
