//go:build e2e

package main_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
)

// The canaries are made-up values. No work names the first, and the second goes to the tasks that are given it. They
// share no text, which a store's compression would replace with a reference.
const (
	unnamedCanary = "unnamed-7f3a9d41"
	namedCanary   = "given_9c1e52b8a06"
)

// The controls are ordinary data, each of which is stored in another way. They show that the searches can find a value.
const (
	controlInFile    = "row.2b8d64f0c7"
	controlInCommand = "word:5e07a3c91b"
	controlInPickle  = "tuple=d49f18e26a"
	controlInCall    = "call,83c5f7b20d"
)

// canaryProject creates a project with credentials in its files and in its history.
const canaryProject = `set -e; umask 022
export GIT_CONFIG_GLOBAL=/dev/null
git() { command git -c user.name=a -c user.email=a@example.org "$@"; }
git init -q; echo PASSWORD=$UNNAMED >old.env; git add .; git commit -qm first; git rm -q old.env; git commit -qm second
mkdir -p data/.aws table
for name in .env credentials.json data/token.txt data/.aws/config table/.env; do echo $UNNAMED >$name; done
echo $CONTROL >data/rows.txt; printf 'n\n1\n2\n' >table/part.csv`

// canarySearch prints all that a task can read of its variables, its files and their history.
const canarySearch = `env; find . -type f -exec cat {} +; git -c safe.directory='*' log -p`

// canaryProbe prints how often a task finds the unnamed canary, and the length of the named one.
const canaryProbe = `found=$({ ` + canarySearch + `; } 2>/dev/null | grep -c 'unnamed-7f3[a]')
given=$(env | sed -n 's/^NAMED_TOKE[N]=//p')
echo "found $found given ${#given}."
echo "$given" >&2
`

// canaryPython runs the probe in a pool, in jobs and in Spark. It names a credential by reading it into a global, which
// the classes and the function in the jobs' items and results use.
const canaryPython = `import os, subprocess, meshnode
from meshnode.spark import SparkContext, attach
key = os.environ["NAMED_TOKEN"]
class Item:
    def key(self):
        return key
class Result(Item):
    kept = key
def probe(item):
    found = subprocess.getoutput("env; find . -type f -exec cat {} +").count("UNNAMED-7F3A".lower())
    return f"found {found} given {len(item.key())}."
with meshnode.Pool(1, files=["data"]) as pool:
    print(pool.apply(probe, [Item()]))
print(*meshnode.submit(probe, [Item()], files=["data"]).results())
results = meshnode.submit(lambda pair: (Result(), pair[0]), [(lambda: key, "` + controlInPickle + `")]).results()
assert results[0][0].kept == results[0][1]() == key
with SparkContext(appName="sum") as spark:
    spark.parallelize([1, 2], 2).reduce(lambda a, b: a + b + len(key))
    assert attach("sum").result() == 20
    spark.addFile("data", recursive=True)
    spark.addFile("*.json")
    print(*spark.parallelize([0], 1).map(lambda _: probe(Item())).collect())
    for path in "data", "*.json":
        try:
            spark.textFile(path).count()
        except ValueError as e:
            print("refused:", e)
`

// The variables that make the test program a Go program that submits a call.
const (
	canaryTokenVar = "MESHNODE_TEST_CANARY_JOIN"
	canaryDirVar   = "MESHNODE_TEST_CANARY_DIR"
)

// canaryCall counts the unnamed canary in the variables and the directory of the program that runs it.
var canaryCall = call.Define("probe@1", func(ctx context.Context, _ string) (int, error) {
	out, err := exec.CommandContext(ctx, "sh", "-c", "env; cat .env credentials.json; true").Output()
	return bytes.Count(out, []byte(unnamedCanary)), err
})

// TestCanaries sends work in every way from a laptop that is full of credentials, and then searches the other nodes.
func TestCanaries(t *testing.T) {
	if token := os.Getenv(canaryTokenVar); token != "" {
		submitCanaryCall(t, token)
		return
	}
	needsSandbox(t)
	needs.Tools(t, "git")
	python := needs.Python(t)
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
	sendCanariesAsData(t, laptop, dir)
	runCanaryPython(t, laptop, dir, python)
	goDirs := runCanaryCall(t, laptop, dir)

	wantNoCanaryInRoutes(t, colleague)
	nodes := []*process{laptop, worker, colleague}
	places := goDirs
	for _, node := range nodes {
		node.must("backup", node.home+".backup")
		places = append(places, node.home, node.home+".backup", node.log)
	}
	for _, node := range nodes {
		node.must("stop")
	}
	if found := filesWith(t, places, unnamedCanary, namedCanary); len(found) > 0 {
		t.Errorf("these files have a canary: %q", found)
	}
	for _, control := range []string{controlInFile, controlInCommand, controlInPickle, controlInCall} {
		if len(filesWith(t, places, control)) == 0 {
			t.Errorf("the search does not find %q, so it could miss a canary too", control)
		}
	}
}

// TestCanaryProbeFindsLeaks names what TestCanaries must not send, and so shows that its probe can fail.
func TestCanaryProbeFindsLeaks(t *testing.T) {
	needsSandbox(t)
	needs.Tools(t, "git")
	node := newMachine(t).start("node", "--sandbox")
	node.env = append(node.env, "VAULT="+unnamedCanary)
	dir := writeCanaryProject(t)
	for _, flag := range []string{"--env=VAULT", "--file=.env", "--file=data/.aws", "--file=.git"} {
		out := node.expect(dir, 0, "", "submit", "--wait", flag, "probe.sh")
		if !strings.Contains(out, "found ") || strings.Contains(out, "found 0 ") {
			t.Errorf("with %s, the probe printed %q", flag, out)
		}
	}
}

func writeCanaryProject(t *testing.T) (dir string) {
	setup := exec.Command("sh", "-c", canaryProject)
	setup.Dir = t.TempDir()
	setup.Env = append(os.Environ(), "UNNAMED="+unnamedCanary, "CONTROL="+controlInFile)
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
		laptop.expect(dir, 1, "the argument credentials.json", "submit", "--wait", flag, "probe.sh", "credentials.json")
		laptop.expect(dir, 255, "the argument credentials.json", "each", flag, "sh probe.sh; : {}", ":::", "credentials.json")
	}
}

func sendCanariesInOtherWays(t *testing.T, laptop *process, dir string) {
	wantProbe(t, laptop.expect(dir, 0, "***", "each", "--file=probe.sh", "--env=NAMED_TOKEN", "sh probe.sh; : {}", ":::", "x"), "17")
	wantProbe(t, laptop.expect(dir, 0, "credentials.json", "submit", "--wait", "slurm.sh"), "17")
	// This passes JobSpec.Env, as a Go program does.
	command := "--map=exec:sh probe.sh; echo " + controlInCommand
	wantProbe(t, laptop.expect(dir, 0, "", "run", "--file=probe.sh", "--env=NAMED_TOKEN", command, "--in=data/rows.txt"), "17")

	service := laptop.expect(dir, 0, "", "submit", "--name=service", "--replicas=1", "--port=8000", "--project", "--env=NAMED_TOKEN",
		"--", "sh probe.sh; sleep 600")
	eventually(t, "the service has run the probe", func() bool {
		logs, _, _ := laptop.run("job", "logs", service)
		return strings.Contains(logs, "found 0 given 17.")
	})
	laptop.must("job", "cancel", service)
}

// sendCanariesAsData gives the commands directories with credentials, and the arguments that a shell makes of a pattern.
func sendCanariesAsData(t *testing.T, laptop *process, dir string) {
	laptop.expect(dir, 1, "credentials.json may hold credentials", "put", ".", "/project")
	laptop.expect(dir, 1, "credentials.json may hold credentials", "put", "credentials.json", "probe.sh", "/")
	laptop.expect(dir, 1, "token.txt may hold credentials; the rest is stored as ", "add", "data")
	laptop.expect(dir, 1, "token.txt may hold credentials; the rest is stored as ", "add", "--spread", "data")
	laptop.expect(dir, 1, "token.txt may hold credentials; move", "run", "--map=exec:cat", "--in=data")
	laptop.expect(dir, 1, "token.txt may hold credentials; move", "sort", "data")
	laptop.expect(dir, 1, "token.txt may hold credentials; move", "run", "--map=exec:cat", "--in", "data/rows.txt", "data/token.txt")
	laptop.expect(dir, 1, "token.txt may hold credentials; move", "sort", "data/rows.txt", "data/token.txt")
	if out := laptop.expect(dir, 0, "", "sort", "--csv", "-k", "n", "table"); out != "n\n1\n2" { // it reads no hidden file
		t.Errorf("the sorted table is %q", out)
	}

	const refusal = "the argument data/token.txt may hold credentials"
	laptop.expect(dir, 1, refusal, "submit", "--wait", "probe.sh", "data/rows.txt", "data/token.txt")
	for _, flag := range []string{"--transfer", "--transferfile={}", "--keep-order"} {
		laptop.expect(dir, 255, refusal, "each", flag, "--file=probe.sh", "sh probe.sh; : {}", ":::", "data/token.txt")
	}
}

func runCanaryPython(t *testing.T, laptop *process, dir, python string) {
	sources, err := filepath.Abs(filepath.Join(repoRoot, "python"))
	if err != nil {
		t.Fatal(err)
	}
	program := exec.CommandContext(t.Context(), python, "main.py")
	program.Dir = dir
	program.Env = append(program.Environ(), laptop.env...)
	program.Env = append(program.Env, "MESHNODE_DIR="+laptop.home, "MESHNODE_BIN="+laptop.bin,
		"PYTHONPATH="+sources+":/"+namedCanary, "PYTHONDONTWRITEBYTECODE=1")
	out, err := program.CombinedOutput()
	if err != nil || bytes.Count(out, []byte("found 0 given 17.\n")) != 3 || bytes.Count(out, []byte("refused: ")) != 2 {
		t.Errorf("Python: %v\n%s", err, out)
	}
}

// runCanaryCall has a Go program with the laptop's variables and directory submit a call, which this process runs. It
// returns the directories of their nodes.
func runCanaryCall(t *testing.T, laptop *process, dir string) []string {
	callerDir, workerDir := t.TempDir(), t.TempDir()
	worker := startLiteNode(t, workerDir, laptop.invite(), call.Funcs(canaryCall))
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program := exec.CommandContext(t.Context(), self, "-test.run=^TestCanaries$", "-test.timeout="+longest.String())
	program.Dir = dir
	program.Env = slices.Concat(program.Environ(), laptop.env, []string{canaryTokenVar + "=" + laptop.invite(), canaryDirVar + "=" + callerDir})
	if out, err := program.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("the call found 0.")) {
		t.Errorf("the Go program: %v\n%s", err, out)
	}
	if err := worker.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	return []string{callerDir, workerDir}
}

// submitCanaryCall is that Go program.
func submitCanaryCall(t *testing.T, token string) {
	n := startLiteNode(t, os.Getenv(canaryDirVar), token, nil)
	job, err := canaryCall.Submit(t.Context(), n, controlInCall)
	if err != nil {
		t.Fatal(err)
	}
	found, err := job.Wait(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	fmt.Printf("the call found %d.\n", found)
	if err := n.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

func startLiteNode(t *testing.T, dir, token string, funcs map[string]lite.Func) *lite.Node {
	n, err := lite.Start(t.Context(), lite.Config{
		Dir: dir, Name: fmt.Sprint("go-", os.Getpid()), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoNAT: true, NoCrashOutput: true,
		Join: token, Funcs: funcs,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() }) // Shutdown has reported any error
	return n
}

func wantProbe(t *testing.T, out, given string) {
	t.Helper()
	if want := "found 0 given " + given + "."; !strings.Contains(out, want) {
		t.Errorf("the probe printed %q, want %q", out, want)
	}
}

// wantNoCanaryInRoutes asks all that another member can ask about each job.
func wantNoCanaryInRoutes(t *testing.T, colleague *process) {
	var jobs []struct{ Job string }
	colleague.json(&jobs, "job", "ls", "--all")
	if len(jobs) < 15 {
		t.Errorf("the colleague sees only %d jobs", len(jobs))
	}
	answers := map[string][]byte{} // by verb
	for _, j := range jobs {
		for _, args := range [][]string{
			{"status", j.Job, "--json"}, {"explain", j.Job, "--json"}, {"logs", j.Job}, {"result", j.Job},
			{"shell", j.Job, "--", "sh", "-c", canarySearch},
		} {
			out, _ := colleague.in(t.TempDir(), append([]string{"job"}, args...)...).CombinedOutput() // not every job has all
			if holds(out, unnamedCanary) || holds(out, namedCanary) {
				t.Errorf("%q shows a canary:\n%s", args, out)
			}
			answers[args[0]] = append(answers[args[0]], out...)
		}
	}
	for verb, control := range map[string]string{"logs": "***", "result": controlInCommand, "shell": controlInFile} {
		if !bytes.Contains(answers[verb], []byte(control)) {
			t.Errorf("job %s never shows %q, so it could miss a canary too", verb, control)
		}
	}
}

// holds reports whether content has a text, plainly or at any position of base64.
func holds(content []byte, text string) bool {
	for skipped := range 3 {
		rest := text[skipped:]
		encoded := base64.StdEncoding.EncodeToString([]byte(rest[:len(rest)/3*3]))
		if bytes.Contains(content, []byte(encoded)) {
			return true
		}
	}
	return bytes.Contains(content, []byte(text))
}

// filesWith returns the files at or below some paths that hold any of some texts.
func filesWith(t *testing.T, places []string, texts ...string) (found []string) {
	for _, top := range places {
		err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			content, err := os.ReadFile(path)
			if slices.ContainsFunc(texts, func(text string) bool { return holds(content, text) }) {
				found = append(found, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}
