//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// enginesVar lists the environments that have the engines, as PATH does. Every user must be able to read them.
const enginesVar = "MESHNODE_TEST_ENGINES"

// heldTraining runs train.py, whose first run stops after its first checkpoint until it is killed.
const heldTraining = `import os, runpy, threading, torch
path, replace = os.environ["MESHNODE_CHECKPOINT"], os.replace
def replace_and_hold(old, new):
    replace(old, new)
    if new == path and torch.load(path)["done"] == 10:
        threading.Event().wait()
os.replace = replace_and_hold
runpy.run_path("train.py")
`

// recipeMesh is a public member that submits jobs, and three sandboxed workers, each behind a NAT that defeats hole punching.
type recipeMesh struct {
	*machine
	lan     *lan
	engines []string
	project string
	hub     *process
	workers map[string]*process
}

// TestRecipes runs examples/ranks with the real engines.
func TestRecipes(t *testing.T) {
	needs.Time(t, "it starts PyTorch, MPI, Spark, Ray and Dask")
	m := newRecipeMesh(t)
	const words = "a 12\nb 8\nc 4\n2 CPUs"
	const pi = "pi is 3.14159265, from 2 processes on 2 hosts"
	for _, c := range []struct{ name, args, want string }{
		{"mpi", "-- mpirun.openmpi python pi.py", pi},
		{"dask", "dask.sh dask_words.py /data", words},
		{"ray", "ray.sh ray_words.py /data", words},
		{"spark", "spark.sh spark_words.py /data", words},
	} {
		t.Run(c.name, func(t *testing.T) {
			args := strings.Fields("--first-only --mount mesh:/texts:/data " + c.args)
			if out := m.submit(t, args...); out != c.want {
				t.Errorf("got %q, want %q", out, c.want)
			}
		})
	}
	t.Run("torch", func(t *testing.T) {
		want := m.trainOnOneMachine(t)
		if out := m.submit(t, "--", "torchrun", "train.py"); out != want {
			t.Errorf("got %q, want %q", out, want)
		}
		m.trainWithKill(t, 1, want)
		m.trainWithKill(t, 0, want)
	})
}

func newRecipeMesh(t *testing.T) *recipeMesh {
	m := &recipeMesh{engines: filepath.SplitList(os.Getenv(enginesVar)), workers: map[string]*process{}}
	if len(m.engines) == 0 {
		needs.NotRun(t, "%s is not set; bash .ci/long recipes installs the engines", enginesVar)
	}
	needs.Tools(t, "setpriv", "mpirun.openmpi")
	m.lan = newLAN(t)
	m.lan.host("hub", "45.10.1.1/16")
	m.lan.behind("a", "ra", "45.10.2.1/16", "192.168.1.2/24", "random")
	m.lan.behind("b", "rb", "45.10.3.1/16", "192.168.1.2/24", "random")
	m.lan.behind("c", "rc", "45.10.4.1/16", "192.168.1.2/24", "random")
	m.machine = newMachine(t)
	m.install()
	m.hub = m.startIn(m.lan.space("hub"), "hub")
	for _, name := range []string{"a", "b", "c"} {
		m.startWorker(name, "--join", m.hub.invite())
	}
	m.meets(m.hub, m.workers["a"], m.workers["b"], m.workers["c"])
	m.hub.expect(m.project, 0, "", "fs", "put", "../texts", "/texts")
	return m
}

// install creates the machines' directories and programs, and the hub's project.
func (m *recipeMesh) install() {
	t := m.t
	dir := installForNobody(m.machine, strings.Join(m.engines, "/bin:")+"/bin:/usr/bin:/bin", "hub", "a", "b", "c")
	m.project = dir + "/homes/hub/project"
	m.lan.do("cp", "-r", "../../examples/ranks", m.project)
	write(t, m.project+"/held.py", heldTraining)
	for i := range 4 {
		write(t, fmt.Sprintf("%s/../texts/%d.txt", m.project, i), "a b a\nc b a\n")
	}
	m.lan.do("chown", "-R", "65534:65534", dir)
}

func (m *recipeMesh) startWorker(name string, args ...string) {
	args = append(args, "--sandbox")
	for _, dir := range m.engines {
		args = append(args, "--sandbox-read", dir)
	}
	m.workers[name] = m.startIn(m.lan.space(name), name, args...)
}

// submit runs a job on two nodes that must succeed, and returns its standard output.
func (m *recipeMesh) submit(t *testing.T, args ...string) string {
	t.Helper()
	var log strings.Builder
	cmd := m.hub.in(m.project, slices.Concat([]string{"submit", "--wait", "--project", "--nodes", "2", "--timeout", "170"}, args)...)
	cmd.Stderr = &log
	out, err := cmd.Output()
	t.Logf("%q:\n%s%s", args, &log, out)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

// trainOnOneMachine returns what train.py prints with two ranks, without a mesh.
func (m *recipeMesh) trainOnOneMachine(t *testing.T) string {
	cmd := exec.CommandContext(t.Context(), "ip", "netns", "exec", m.lan.space("hub"), "env", "GLOO_SOCKET_IFNAME=lo", "OMP_NUM_THREADS=1",
		"PATH="+strings.Join(m.engines, "/bin:")+"/bin:"+os.Getenv("PATH"), "torchrun", "--nproc-per-node", "2",
		"--master-addr", "127.0.0.1", "--master-port", "29500", filepath.Join(m.project, "train.py"))
	var log strings.Builder
	cmd.Dir, cmd.Stderr = t.TempDir(), &log
	out, err := cmd.Output()
	if err != nil || !strings.HasPrefix(string(out), "weights ") {
		t.Fatalf("%v:\n%s%s", err, out, &log)
	}
	t.Logf("on one machine: %s", out)
	return strings.TrimSpace(string(out))
}

// trainWithKill kills the node of a rank after the first checkpoint, and starts it again when the job has ended.
func (m *recipeMesh) trainWithKill(t *testing.T, rank int, want string) {
	job := m.hub.expect(m.project, 0, "", "submit", "--project", "--nodes", "2", "--", "torchrun", "held.py")
	eventually(t, "a checkpoint is safe", func() bool {
		time.Sleep(time.Second) // polling interval; the engines need the processor
		logs, _, _ := m.hub.run("job", "logs", job)
		return strings.Contains(logs, "saved the first checkpoint")
	})
	if status := m.hub.must("job", "status", job); !strings.Contains(status, "ranks 0 and 1 is relayed") {
		t.Errorf("the status does not show the relay:\n%s", status)
	}
	victim := m.hub.jobStatus(job).Attempts[0].Ranks[rank].NodeName
	m.workers[victim].kill()
	m.hub.must("job", "wait", job)
	out := m.hub.expect(m.project, 0, "", "job", "result", job, "--files", "../result-"+job)
	if !strings.Contains(out, want) || !strings.Contains(out, "rank 1 resumes after step 10") {
		t.Errorf("want %q after a restart, got:\n%s", want, out)
	}
	t.Logf("without the node of rank %d: %s", rank, out)
	m.startWorker(victim)
}
