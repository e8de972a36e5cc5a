//go:build e2e

package main_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// projectsRun uses workers that share the submitter's disk, so a wrong path would find the original.
func projectsRun(t *testing.T, a *process) {
	if layers, _ := sandbox.Probe(); !layers.Namespaces {
		needs.NotRun(t, "the same paths need namespaces: %s", layers.NoNamespaces)
	}
	top, _ := filepath.EvalSymlinks(t.TempDir())
	dir, data := filepath.Join(top, "lab"), filepath.Join(top, "data")
	want := func(name, content string) {
		t.Helper()
		if got, err := os.ReadFile(filepath.Join(top, name)); string(got) != content {
			t.Errorf("%s has %q, %v; want %q", name, got, err, content)
		}
	}
	for name, content := range map[string]string{
		"lab/.gitignore": "big\n", "lab/.env": "", "lab/big": "unsent\n", "data/in": "data\n",
		"lab/run.sh":    "#!/bin/sh\n#SBATCH -o /dev/null\necho $SLURM_SUBMIT_DIR * .e* >seen; cp " + data + "/in " + data + "/out\n",
		"lab/shared.sh": "#!/bin/sh\n#SBATCH -o /dev/null\ncat " + dir + "/big >read\n",
	} {
		write(t, filepath.Join(top, name), content)
	}
	a.expect(dir, 1, "--file "+data+"/in", "submit", "--strict", "--project", "run.sh")
	a.expect(dir, 0, "without .env, big", "submit", "--wait", "--strict", "--project", "--file", data, "run.sh")
	want("lab/seen", dir+" run.sh shared.sh .e*\n")
	want("data/out", "data\n")

	a.expect(dir, 0, "", "each", "--project", "pwd >{}.out", ":::", "x")
	want("lab/x.out", dir+"\n")
	detached := a.expect(dir, 0, "", "each", "--project", "--detach", "mv x.out {}.out", ":::", "y")
	a.must("job", "wait", detached)
	a.expect(dir, 0, "x.out", "job", "result", detached, "--files", ".")
	want("lab/y.out", dir+"\n")
	want("lab/x.out", "")

	resume := []string{"each", "--project", "--joblog", "log", "--resume", "cat *.in >{}.sum; echo ran", ":::", "z"}
	write(t, filepath.Join(dir, "1.in"), "1")
	a.expect(dir, 0, "", resume...)
	if out := a.expect(dir, 0, "", resume...); out != "" {
		t.Errorf("a finished command printed %q", out)
	}
	write(t, filepath.Join(dir, "2.in"), "2")
	a.expect(dir, 0, "(2.in), so finished commands run again", resume...)
	want("lab/z.sum", "12")

	lax := a.expect(dir, 0, "", "submit", "--", "module load absent/1; true")
	for _, verb := range []string{"wait", "status", "result"} {
		a.expect(dir, 0, "warning: the script could not load the module absent/1", "job", verb, lax)
	}

	a.expect(dir, 0, "", "submit", "--wait", "--file", "shared.sh", "shared.sh")
	want("lab/read", "unsent\n")
}
