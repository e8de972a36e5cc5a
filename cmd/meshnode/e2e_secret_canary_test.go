//go:build e2e

package main_test

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// The canaries are made-up values. No work names the first. The second goes to the tasks that are given it, and the
// third is ordinary data, which shows that the search can find a value.
const (
	unnamedCanary = "canary-unnamed-7f3a"
	namedCanary   = "canary-named-9c1e"
	publicCanary  = "canary-public-2b8d"
)

// canaryProject creates a project with credentials in its files and in its history.
const canaryProject = `set -e; umask 022
export GIT_CONFIG_GLOBAL=/dev/null
git() { command git -c user.name=a -c user.email=a@example.org "$@"; }
git init -q; echo PASSWORD=$UNNAMED >old.env; git add .; git commit -qm first; git rm -q old.env; git commit -qm second
mkdir -p data/.aws
for name in .env credentials.json data/token.txt data/.aws/config; do echo $UNNAMED >$name; done
echo $PUBLIC >data/rows.txt`

// canaryProbe prints how often a task finds the unnamed canary, and the length of the named one.
const canaryProbe = `found=$({ env; find . -type f -exec cat {} +; git log -p; } 2>/dev/null | grep -c 'canary-unname[d]')
given=$(env | sed -n 's/^NAMED_TOKE[N]=//p')
echo "found $found given ${#given}"
echo "$given" >&2
`

// canaryPython runs the probe in a pool and in a job. It names a credential by reading it into a global.
const canaryPython = `import os, subprocess, meshnode
key = os.environ["NAMED_TOKEN"]
def probe(_):
    found = subprocess.getoutput("env; find . -type f -exec cat {} +").count("CANARY-UNNAMED".lower())
    return f"found {found} given {len(key)}"
with meshnode.Pool(1) as pool:
    print(pool.apply(probe, [0]))
print(*meshnode.submit(probe, [0]).results())
`

// TestCanaries sends work in every way from a laptop that is full of credentials, and then searches the other nodes.
func TestCanaries(t *testing.T) {
	needsSandbox(t)
	needs.Tools(t, "git")
	python := needs.Python(t)
	sources, err := filepath.Abs(filepath.Join(repoRoot, "python"))
	if err != nil {
		t.Fatal(err)
	}
	m := newMachine(t)
	laptop := m.start("laptop")
	worker := m.start("worker", "--sandbox", "--join", laptop.invite())
	colleague := m.start("colleague", "--join", laptop.invite())
	m.meets(laptop, worker, colleague)
	eventually(t, "the worker has reported", func() bool { return strings.Contains(laptop.must("peer", "ls"), " sandbox") })

	dir := writeCanaryProject(t)
	laptop.env = append(laptop.env, "HF_TOKEN="+unnamedCanary, "NAMED_TOKEN="+namedCanary)
	submitCanaryJobs(t, laptop, dir, "--project=all")
	laptop.env = append(laptop.env, "VAULT="+unnamedCanary) // no filter can recognize this one
	submitCanaryJobs(t, laptop, dir, "--file=.", "--project")
	sendCanariesInOtherWays(t, laptop, dir)

	program := exec.CommandContext(t.Context(), python, "main.py")
	program.Dir = dir
	program.Env = append(program.Environ(), laptop.env...)
	program.Env = append(program.Env, "MESHNODE_DIR="+laptop.home, "MESHNODE_BIN="+laptop.bin,
		"PYTHONPATH="+sources, "PYTHONDONTWRITEBYTECODE=1")
	if out, err := program.CombinedOutput(); err != nil || strings.Count(string(out), "found 0 given 17\n") != 2 {
		t.Errorf("Python: %v\n%s", err, out)
	}

	wantNoCanaryInRoutes(t, colleague)
	for _, node := range []*process{laptop, worker, colleague} {
		node.must("backup", node.home+".backup")
	}
	for _, node := range []*process{laptop, worker, colleague} {
		node.must("stop")
		for _, place := range []string{node.home, node.home + ".backup", node.log} {
			if found := filesWith(t, place, unnamedCanary, namedCanary); len(found) > 0 {
				t.Errorf("these files have a canary: %q", found)
			}
		}
		if len(filesWith(t, node.home, publicCanary)) == 0 {
			t.Errorf("the search finds no data on node %s", node.name)
		}
	}
}

func writeCanaryProject(t *testing.T) (dir string) {
	setup := exec.Command("sh", "-c", canaryProject)
	setup.Dir = t.TempDir()
	setup.Env = append(os.Environ(), "UNNAMED="+unnamedCanary, "PUBLIC="+publicCanary)
	if out, err := setup.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	write(t, filepath.Join(setup.Dir, "probe.sh"), canaryProbe)
	write(t, filepath.Join(setup.Dir, "slurm.sh"), "#!/bin/sh\n#SBATCH -o /dev/null\n: $NAMED_TOKEN\n"+canaryProbe)
	write(t, filepath.Join(setup.Dir, "main.py"), canaryPython)
	return setup.Dir
}

// submitCanaryJobs runs the probe with each of some flags that send files. Only the script is given the named canary.
func submitCanaryJobs(t *testing.T, laptop *process, dir string, flags ...string) {
	for _, flag := range flags {
		wantProbe(t, laptop.expect(dir, 0, ".env", "submit", "--wait", flag, "--env=NAMED_TOKEN", "probe.sh"), "17")
		wantProbe(t, laptop.expect(dir, 0, ".env", "each", flag, "sh probe.sh; : {}", ":::", "x"), "0")
	}
}

func sendCanariesInOtherWays(t *testing.T, laptop *process, dir string) {
	wantProbe(t, laptop.expect(dir, 0, "***", "each", "--file=probe.sh", "--env=NAMED_TOKEN", "sh probe.sh; : {}", ":::", "x"), "17")
	wantProbe(t, laptop.expect(dir, 0, "credentials.json", "submit", "--wait", "slurm.sh"), "17")
	// This passes JobSpec.Env, as a Go program does.
	wantProbe(t, laptop.expect(dir, 0, "", "run", "--file=probe.sh", "--env=NAMED_TOKEN", "--map=exec:sh probe.sh", "--in=data/rows.txt"), "17")
	laptop.expect(dir, 1, "credentials.json may hold credentials", "put", ".", "/project")

	service := laptop.expect(dir, 0, "", "submit", "--name=service", "--replicas=1", "--port=8000", "--project", "--env=NAMED_TOKEN",
		"--", "sh probe.sh; sleep 600")
	eventually(t, "the service has run the probe", func() bool {
		logs, _, _ := laptop.run("job", "logs", service)
		return strings.Contains(logs, "found 0 given 17")
	})
	laptop.must("job", "cancel", service)
}

func wantProbe(t *testing.T, out, given string) {
	t.Helper()
	if want := "found 0 given " + given; !strings.Contains(out, want) {
		t.Errorf("the probe printed %q, want %q", out, want)
	}
}

// wantNoCanaryInRoutes asks all that another member can ask about each job.
func wantNoCanaryInRoutes(t *testing.T, colleague *process) {
	var jobs []struct{ Job string }
	colleague.json(&jobs, "job", "ls", "--all")
	if len(jobs) < 10 {
		t.Errorf("the colleague sees only %d jobs", len(jobs))
	}
	for _, j := range jobs {
		for _, args := range [][]string{
			{"status", j.Job, "--json"}, {"explain", j.Job, "--json"}, {"logs", j.Job}, {"result", j.Job},
			{"shell", j.Job, "--", "sh", "-c", "env; find . -type f -exec cat {} +; git log -p"},
		} {
			out, _ := colleague.in(t.TempDir(), append([]string{"job"}, args...)...).CombinedOutput() // not every job has all
			if bytes.Contains(out, []byte(unnamedCanary)) || bytes.Contains(out, []byte(namedCanary)) {
				t.Errorf("%q shows a canary:\n%s", args, out)
			}
		}
	}
}

// filesWith returns the files at or below a path that contain any of some strings.
func filesWith(t *testing.T, top string, texts ...string) (found []string) {
	err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		for _, text := range texts {
			if bytes.Contains(content, []byte(text)) {
				found = append(found, path)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}
