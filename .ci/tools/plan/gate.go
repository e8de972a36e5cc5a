package main

import "maps"

// rotations is the number of shares into which the gate divides the checks that it does not always run.
const rotations = 6

// The tests that the gate runs for every commit, as patterns.
const (
	// compatibilityE2E opens the node directories of all releases.
	compatibilityE2E = "node/released_*"
	// smokeE2E passes through data jobs, scripts, commands and the shared tree, with real processes.
	smokeE2E = "cmd/meshnode/three_nodes_test.go cmd/meshnode/e2e_submit_test.go cmd/meshnode/e2e_each_test.go " +
		"cmd/meshnode/e2e_fs_test.go"
	// constantPython checks the released names and the layout of the package, and runs pools on real nodes.
	constantPython = "test_released.py test_layout.py test_mesh.py"
)

// pageRunners are the files whose tests run the examples of all pages. They take too long for one rotation, so the
// gate divides them by page. Their other tests run only in .ci/long.
const pageRunners = "cmd/meshnode/e2e_docs_test.go cmd/meshnode/e2e_docs_recipes_test.go"

// planGate returns the checks for every commit, and one rotation of the others.
//
// The other checks are sorted and dealt out like cards: rotation 0 gets the 1st, the 7th, the 13th and so on. Each
// rotation thus has a sixth of each kind, and each check is in exactly one rotation.
func planGate(t *tree, rotation int) plan {
	p := planConstant(t)
	rest := planByPage(t)
	maps.DeleteFunc(rest.checks, func(check string, _ bool) bool { return p.checks[check] })
	for i, check := range rest.sorted() {
		if i%rotations == rotation {
			p.checks[check] = true
		}
	}
	return p
}

// planConstant returns the checks for every commit.
func planConstant(t *tree) plan {
	p := newPlan(t)
	p.addUndivided()
	p.addE2E(".", compatibilityE2E)
	p.addE2E(".", smokeE2E)
	p.add(python, t.glob(pythonTests, constantPython)...)
	return p
}

// planByPage is [planAll] with each page in place of the pageRunners.
func planByPage(t *tree) plan {
	p := planAll(t)
	for _, file := range t.glob(".", pageRunners) {
		delete(p.checks, string(e2e)+" "+file)
	}
	for _, file := range t.glob(".", runnablePages) {
		p.addExamples(file)
	}
	return p
}
