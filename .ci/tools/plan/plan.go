package main

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// kind says what the name of a check means to .ci/run.
type kind string

const (
	step        kind = "step"         // a step that runs whole or not at all
	lint        kind = "lint"         // a Go package to lint
	quick       kind = "test"         // a Go package whose default tests run
	e2e         kind = "e2e"          // a file of tests with the e2e tag
	page        kind = "page"         // a page whose examples run
	python      kind = "python"       // a file of Python tests
	simulation  kind = "simulation"   // a test of the simulator that runs with more seeds
	meshSeed    kind = "mesh-seed"    // a seed of TestDrawnMesh
	projectSeed kind = "project-seed" // a seed of TestDrawnProject
)

const (
	program     = "cmd/meshnode"
	pythonTests = "python/tests"
	// allPackages names every Go package, as in "go test ./...".
	allPackages = "..."
	// runnablePages are the pages whose examples the program's e2e tests run.
	runnablePages = "README.md docs/manual/*.md docs/recipes/*.md"
	// simulators are the files that may hold a test of the simulator.
	simulators = "scheduler/*_test.go scheduler/internal/repair/*_test.go"

	// The drawn tests play the seeds up to these. They start at 2, because "go test" plays seed 1.
	lastMeshSeed    = 21
	lastProjectSeed = 4
)

var (
	testFunc       = regexp.MustCompile(`(?m)^func (Test|Fuzz|Example)\w*\(`)
	simulationFunc = regexp.MustCompile(`(?m)^func (TestSimulation\w*)\(`)
)

// plan is a set of checks.
type plan struct {
	*tree
	checks map[string]bool
}

func newPlan(t *tree) plan { return plan{tree: t, checks: map[string]bool{}} }

// planAll returns every check. It lists no pages, because the e2e tests run the examples of all pages.
func planAll(t *tree) plan {
	p := newPlan(t)
	p.addUndivided()
	for dir := range t.packages {
		p.addE2E(dir, "*_test.go")
	}
	p.addAllPython()
	p.addSimulations()
	p.addSeeds()
	return p
}

func (p plan) add(k kind, names ...string) {
	for _, name := range names {
		p.checks[string(k)+" "+name] = true
	}
}

// sorted returns the lines that describe the checks.
func (p plan) sorted() []string { return slices.Sorted(maps.Keys(p.checks)) }

// addUndivided adds the README's two commands, the linters, the compatibility of the API and the saved stories.
func (p plan) addUndivided() {
	p.add(step, "format", "shell", "web", "python", "site", "tools", "compat", "stories", "demo")
	p.add(lint, allPackages)
	p.add(quick, allPackages)
}

// addE2E adds those files of a package that match the patterns and have tests with the e2e tag.
func (p plan) addE2E(dir, patterns string) {
	for _, file := range p.glob(dir, patterns) {
		if p.hasE2ETag(file) && testFunc.MatchString(p.text(file)) {
			p.add(e2e, file)
		}
	}
}

// addExamples adds the examples of a page.
func (p plan) addExamples(file string) { p.add(page, strings.TrimSuffix(path.Base(file), ".md")) }

func (p plan) addAllPython() { p.add(python, p.glob(pythonTests, "test_*.py")...) }

func (p plan) addSimulations() {
	for _, file := range p.glob(".", simulators) {
		for _, match := range simulationFunc.FindAllStringSubmatch(p.text(file), -1) {
			p.add(simulation, match[1])
		}
	}
}

func (p plan) addSeeds() {
	for seed := 2; seed <= lastMeshSeed; seed++ {
		p.add(meshSeed, strconv.Itoa(seed))
	}
	for seed := 2; seed <= lastProjectSeed; seed++ {
		p.add(projectSeed, strconv.Itoa(seed))
	}
}
