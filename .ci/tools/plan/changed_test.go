package main

import (
	"slices"
	"strings"
	"sync"
	"testing"
)

const root = "../../.."

var loadOnce = sync.OnceValues(func() (*tree, error) { return loadTree(root) })

func repository(t *testing.T) *tree {
	t.Helper()
	repo, err := loadOnce()
	if err != nil {
		t.Fatal(err)
	}
	return repo
}

func TestChanged(t *testing.T) {
	// Each string is a list of prefixes of checks.
	for _, c := range []struct{ file, want, not string }{
		{"go.mod", "test ...,e2e testnet/,python python/tests/test_ray,simulation,mesh-seed", "page"},
		{"LICENSE", "test internal/testkit/rules", "e2e,python,step,test cmd"},
		{"docs/manual/batch.md", "page batch,test cmd/meshnode,step site", "e2e,python,lint"},
		{"mkdocs.yml", "step site", "e2e,python,test cmd"},
		{".ci/site/search.js", "step site,step web", "e2e,python,test cmd"},
		{"docs/manual/deleted.md", "test cmd/meshnode", "page"},
		{"docs/recipes/pytest.md", "page pytest,step python,step shell", "e2e"},
		{"docs/reference/jobfile.md", "test internal/frontend/jobfile", "page"},
		{"cmd/meshnode/sort.go", "lint cmd/meshnode,e2e cmd/meshnode/e2e_sort,step compat", "python,e2e cmd/meshnode/e2e_each,test node"},
		{"cmd/meshnode/root.go", "e2e cmd/meshnode/e2e_each,python python/tests/test_ray", "test node"},
		{"cmd/meshnode/e2e_sort_test.go", "e2e cmd/meshnode/e2e_sort", "test cmd,e2e cmd/meshnode/e2e_each"},
		{"cmd/meshnode/process_test.go", "test cmd/meshnode,e2e cmd/meshnode/e2e_each", "python"},
		{"cmd/meshnode/testdata/script/job.txtar", "test cmd/meshnode", "e2e"},
		{"scheduler/auction.go", "test node,e2e testnet/,python python/tests/test_ray,simulation,step demo", "test protocol,test api"},
		{"scheduler/deleted.go", "test node", "test protocol"},
		{"scheduler/gang_test.go", "test scheduler,simulation", "test node,python"},
		{"internal/deleted/deleted.go", "step compat", "test internal/deleted,lint"},
		{"internal/testkit/needs/needs.go", "test scheduler,e2e cmd/meshnode/e2e_each", "python"},
		{"internal/server/webui/static/index.html", "step web,test internal/server/webui,e2e cmd/meshnode/e2e_ui", "python,lint"},
		{"python/meshnode/ray/_tasks.py", "python python/tests/test_ray,python python/tests/test_released,step python", "test cmd,e2e"},
		{"python/meshnode/_sql/task.py", "python python/tests/test_sql.py,test cmd/meshnode", "python python/tests/test_ray,lint"},
		{"python/pyproject.toml", "python python/tests/test_ray", "lint"},
		{"python/tests/test_pool.py", "python python/tests/test_pool,python python/tests/test_forks", "python python/tests/test_ray"},
		{"python/tests/machines.py", "python python/tests/test_ray", "test cmd"},
	} {
		checks := "\n" + strings.Join(planChanged(repository(t), []string{c.file}).sorted(), "\n")
		for want := range strings.SplitSeq(c.want, ",") {
			if !strings.Contains(checks, "\n"+want) {
				t.Errorf("%s does not select %q", c.file, want)
			}
		}
		for not := range strings.SplitSeq(c.not, ",") {
			if strings.Contains(checks, "\n"+not) {
				t.Errorf("%s selects %q", c.file, not)
			}
		}
	}
}

// TestAreasAreCurrent keeps a renamed file from silently leaving its area.
func TestAreasAreCurrent(t *testing.T) {
	repo := repository(t)
	check := func(dir, patterns string, counts func(string) bool) {
		for pattern := range strings.FieldsSeq(patterns) {
			if !slices.ContainsFunc(repo.glob(dir, pattern), counts) {
				t.Errorf("areas.go: %q matches nothing in %q", pattern, dir)
			}
		}
	}
	for _, a := range areas {
		check(a.dir, a.files, repo.exists)
		check(program, a.commands, repo.exists)
		check(program, a.e2e, repo.hasE2ETag)
		check(pythonTests, a.python, repo.exists)
		check(".", a.packages, func(dir string) bool { return repo.packages[dir] != nil })
	}
}

func TestAreasCoverPython(t *testing.T) {
	repo := repository(t)
	sources := repo.glob("python", "*.py meshnode/*.py meshnode/*/*.py snakemake_executor/*/*.py")
	for _, file := range sources {
		if !inArea(file) {
			t.Errorf("add %s to an area in areas.go", file)
		}
	}
	checks := planChanged(repo, sources).sorted()
	for _, file := range repo.glob(pythonTests, "test_*.py") {
		if !slices.Contains(checks, "python "+file) {
			t.Errorf("add %s to an area in areas.go", file)
		}
	}
}
