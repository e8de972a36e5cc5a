package main

import (
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestRotationsCoverAll(t *testing.T) {
	repo := repository(t)
	runs := map[string]int{}
	for rotation := range rotations {
		for check := range planGate(repo, rotation).checks {
			runs[check]++
		}
	}

	for _, check := range planAll(repo).sorted() {
		_, name, _ := strings.Cut(check, " ")
		if runs[check] == 0 && !matches(pageRunners, name) {
			t.Errorf("no rotation has %q", check)
		}
	}
	for _, file := range gitFiles(t, "ls-files", "README.md", "docs/manual/*.md", "docs/recipes/*.md") {
		if runs["page "+strings.TrimSuffix(path.Base(file), ".md")] == 0 {
			t.Errorf("no rotation runs the examples of %s", file)
		}
	}
	for check, n := range runs {
		if n != 1 && n != rotations {
			t.Errorf("%q is in %d rotations, and should be in one or in all", check, n)
		}
	}
}

// TestPageRunnersOnlyRunPages keeps the gate from losing a test that is added to one of those files.
func TestPageRunnersOnlyRunPages(t *testing.T) {
	repo := repository(t)
	declaration := regexp.MustCompile(`(?m)^func (Test\w*)\(.*\n(.*)`)
	var names []string
	for _, file := range repo.glob(".", pageRunners) {
		for _, match := range declaration.FindAllStringSubmatch(repo.text(file), -1) {
			if isLong := strings.Contains(match[2], "needs.Time("); !isLong {
				names = append(names, match[1])
			}
		}
	}
	if want := []string{"TestDocExamples", "TestLightRecipes"}; !slices.Equal(names, want) {
		t.Errorf("%s have the tests %v, but .ci/run selects pages only in %v", pageRunners, names, want)
	}
}

// TestAllHasEveryTest finds the tests with Git, and not with go list.
func TestAllHasEveryTest(t *testing.T) {
	all := planAll(repository(t))
	tagged := gitFiles(t, "grep", "-l", "--all-match", "-e", "^//go:build e2e", "-e", "^func Test", "--", "*_test.go")
	for _, file := range tagged {
		if !all.checks["e2e "+file] {
			t.Errorf("the plan lacks %s", file)
		}
	}
	for _, file := range gitFiles(t, "ls-files", "python/tests/test_*.py") {
		if !all.checks["python "+file] {
			t.Errorf("the plan lacks %s", file)
		}
	}
	for _, check := range []string{"test ...", "lint ...", "step demo", "simulation TestSimulationRepair", "mesh-seed 2"} {
		if !all.checks[check] {
			t.Errorf("the plan lacks %q", check)
		}
	}
}

// TestConstantChecksExist keeps a renamed file from silently leaving the checks for every commit.
func TestConstantChecksExist(t *testing.T) {
	repo := repository(t)
	for pattern := range strings.FieldsSeq(compatibilityE2E + " " + smokeE2E + " " + pageRunners) {
		if !slices.ContainsFunc(repo.glob(".", pattern), repo.hasE2ETag) {
			t.Errorf("gate.go: %q matches no file with the e2e tag", pattern)
		}
	}
	for pattern := range strings.FieldsSeq(constantPython) {
		if len(repo.glob(pythonTests, pattern)) == 0 {
			t.Errorf("gate.go: %q matches nothing", pattern)
		}
	}
}

// gitFiles returns the files that a Git command lists in the repository, except deleted ones.
func gitFiles(t *testing.T, args ...string) []string {
	t.Helper()
	out, err := exec.Command("git", append([]string{"-C", root}, args...)...).Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("git %v lists nothing: %v", args, err)
	}
	repo := repository(t)
	return slices.DeleteFunc(strings.Fields(string(out)), func(file string) bool { return !repo.exists(file) })
}
