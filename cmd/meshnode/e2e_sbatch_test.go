//go:build e2e

package main_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestBatchQueue uses two sandboxed workers with two slots each, as a lab that comes from Slurm would.
func TestBatchQueue(t *testing.T) {
	needs.Tools(t, "bash")
	needsSandbox(t)
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--sandbox", "--slots", "2", "--join", a.invite())
	c := m.start("c", "--sandbox", "--slots", "2", "--join", a.invite())
	m.meets(a, b, c)
	eventually(t, "the workers have reported", func() bool { return strings.Count(a.must("peer", "ls"), " sandbox") == 2 })

	sbatchScriptsRun(t, a)
	sbatchOptionsApply(t, a)
	variablesTravel(t, a, b)
	t.Run("ranks", func(t *testing.T) { ranksRun(t, a) })
	t.Run("projects", func(t *testing.T) { projectsRun(t, a) })
	waitingJobsSayWhy(t, a)
	tasksAreCancelled(t, a)
	retriesMove(t, a)
}

func sbatchScriptsRun(t *testing.T, a *process) {
	a.expect(t.TempDir(), 0, "", "submit", "--name", "prepare", "--return", "prepared.txt", "--", "echo ready >prepared.txt")
	for _, c := range []struct {
		script string
		status int
		says   string            // on standard error
		files  map[string]string // a pattern must match exactly one file
	}{
		{"serial.sh", 0, "ignoring the directives --mail-type=END,FAIL\n", map[string]string{
			"serial_?????????.log": "serial_test has 200 MB\n", "sorted.txt": "a\nb\n",
		}},
		{"array.sh", 0, "ignoring the directives -p short\n", map[string]string{
			"results/ant.count": "2\n", "results/cat.count": "1\n", "logs/align_02.out": "bee is 2 of 3\n", "logs/align_03.err": "checked cat\n",
		}},
		{"seeds.sh", 0, "", map[string]string{"slurm-*_0.out": "seed 100, step 10, job 0\n", "slurm-*_20.out": "seed 120, step 10, job 2\n"}},
		{"threads.sh", 0, `--account="physics lab"`, map[string]string{"threads.txt": "2 200\n", "slurm-*.out": ""}},
		{"tasks.sh", 5, "meshnode: srun starts up to 2 independent processes", map[string]string{"rank0": "0 of 2\n", "rank1": "1 of 2\n"}},
		{"mpi.sh", 0, "WARNING: #SBATCH --nodes=4 cannot be honored", map[string]string{"nodes.txt": "fewer nodes\n"}},
		{"gpu.sh", 0, "WARNING: the script asks for 1 of the GPUs, but gets 0", map[string]string{"slurm-*.out": "devices: none\n"}},
		{"dependent.sh", 0, "", map[string]string{"report.txt": "ready at level 3\n"}},
		{"failing.sh", 7, "WARNING: #SBATCH --array=1-5 follows a command", map[string]string{"failing.out": "index none\n"}},
	} {
		dir := t.TempDir()
		text, err := os.ReadFile(filepath.Join("testdata", "sbatch", c.script))
		if err != nil {
			t.Fatal(err)
		}
		for name, content := range map[string]string{
			c.script: string(text), "samples.txt": "ant\nbee\ncat\n", "data/1.txt": "b\na\n", "data/2.txt": "", "data/3.txt": "c\n",
		} {
			write(t, filepath.Join(dir, name), content)
		}
		if strings.Contains(c.says, "WARNING") {
			a.expect(dir, 1, c.says, "submit", "--strict", c.script)
			a.expect(dir, c.status, c.says, "submit", "--wait", c.script)
		} else {
			a.expect(dir, c.status, c.says, "submit", "--wait", "--strict", c.script)
		}
		for pattern, want := range c.files {
			if names, _ := filepath.Glob(filepath.Join(dir, pattern)); len(names) != 1 {
				t.Errorf("after %s, %s matches %q", c.script, pattern, names)
			} else {
				wantContent(t, names[0], want)
			}
		}
	}
}

func sbatchOptionsApply(t *testing.T, a *process) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "job.sh"), "#!/bin/sh\n#SBATCH -J theirs --mem 1G -o out\n"+
		"echo $SLURM_JOB_NAME $SLURM_MEM_PER_NODE $LEVEL $(cat made$SLURM_ARRAY_TASK_ID)\n")
	a.expect(dir, 0, "nothing was submitted", "submit", "--test-only", "-J", "untested", "job.sh")
	if list := a.must("job", "ls"); strings.Contains(list, "untested") {
		t.Errorf("--test-only submitted a job:\n%s", list)
	}
	first := a.expect(dir, 0, "", "submit", "--parsable", "-W", "-x", "b", "--wrap", "echo noise; echo 7 >made3")
	if logs := a.must("job", "logs", first); !strings.Contains(logs, " on c ") {
		t.Errorf("the job did not avoid b:\n%s", logs)
	}
	a.expect(dir, 0, "", "submit", "--wait", "-J", "mine", "--mem=200", "-t", "0:01", "-a", "[3]", "--export=LEVEL=2",
		"--dependency=afterok:"+first, "job.sh")
	wantContent(t, filepath.Join(dir, "out"), "mine 200 2 7\n")
	a.expect(dir, 1, "only afterok", "submit", "-d", "after:"+first, "job.sh")
	a.expect(dir, 143, "", "submit", "--wait", "--timeout", "2s", "-o", "out", "--wrap", "echo started; sleep 600")
	wantContent(t, filepath.Join(dir, "out"), "started\n")
}

func variablesTravel(t *testing.T, a, other *process) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "job.sh"), "#!/bin/sh\n#SBATCH -o out\necho token $TEST_TOKEN\n. ./program\n")
	write(t, filepath.Join(dir, "program"), "echo rate ${TEST_RATE:-default}; exit 3\n")
	defer func(env []string) { a.env = env }(a.env)
	a.env = append(a.env, "TEST_TOKEN=correct-horse", "TEST_RATE=1")
	a.expect(dir, 3, "add --export=ALL", "submit", "--wait", "--strict", "job.sh")
	wantContent(t, filepath.Join(dir, "out"), "token ***\nrate default\n")
	job := a.expect(dir, 3, "", "submit", "--wait", "--parsable", "--export=ALL", "job.sh")
	wantContent(t, filepath.Join(dir, "out"), "token ***\nrate 1\n")

	a.env = append(a.env, "TEST_RATE=2")
	other.expect(dir, 1, "retry it there, or submit the script again", "job", "retry", job)
	retried := a.expect(dir, 1, "", "job", "retry", "--wait", job)
	if logs := other.must("job", "logs", retried); !strings.Contains(logs, "token ***\nrate 1\n") {
		t.Errorf("the retry logged:\n%s", logs)
	}
	if env := other.expect(dir, 0, "", "job", "shell", retried, "--", "env"); strings.Contains(env, "TEST_") {
		t.Errorf("another member can read the variables:\n%s", env)
	}

	project := t.TempDir()
	write(t, filepath.Join(project, "plain.sh"), "#!/bin/sh\necho rate $TEST_RATE >out\n")
	a.expect(project, 0, "workers can read them: TEST_RATE", "submit", "--wait", "--project", "plain.sh")
	wantContent(t, filepath.Join(project, "out"), "rate 2\n")
}

func (p *process) jobStatus(job string) (st api.JobStatus) {
	p.t.Helper()
	if err := json.Unmarshal([]byte(p.must("job", "status", "--json", job)), &st); err != nil {
		p.t.Fatal(err)
	}
	return st
}

func waitingJobsSayWhy(t *testing.T, a *process) {
	dir := t.TempDir()
	gate := a.expect(dir, 0, "", "submit", "--array", "1-2", "--cpus", "2", "--", "sleep 600")
	eventually(t, "all slots are taken", func() bool { return a.jobStatus(gate).Running == 2 })
	first, second := a.expect(dir, 0, "", "submit", "--", "true"), a.expect(dir, 0, "", "submit", "--", "sleep 1")
	eventually(t, "the list shows places, reasons and nodes", func() bool {
		list := a.must("job", "ls")
		return strings.Contains(list, "queue #2") && strings.Contains(list, "lacks free slots") && strings.Contains(list, "b,c")
	})
	if place := a.jobStatus(first).Place; place != 1 {
		t.Errorf("the first job is in place %d", place)
	}
	a.expect(dir, 0, "cancelled", "job", "cancel", first, gate)
	a.expect(dir, 0, "", "job", "wait", second)
	if logs := a.must("job", "logs", second); !strings.Contains(logs, "peak memory") || a.jobStatus(second).PeakMemory == 0 {
		t.Errorf("the usage of an ended script is missing:\n%s", logs)
	}
}

func tasksAreCancelled(t *testing.T, a *process) {
	dir := t.TempDir()
	const script = `echo $MESHNODE_ARRAY_INDEX; [ $MESHNODE_ARRAY_INDEX != 20 ] || sleep 600`
	job := a.expect(dir, 0, "", "submit", "--array", "10-40:10%1", "--", script)
	eventually(t, "the second task runs", func() bool {
		logs, _, _ := a.run("job", "logs", job, "--task", "20")
		return strings.Contains(logs, ", running\n") && strings.HasSuffix(logs, "\n20\n")
	})
	a.expect(dir, 1, "task 10 has already ended", "job", "cancel", job, "--task", "10")
	a.expect(dir, 0, "cancelled", "job", "cancel", job, "--task", "30")
	a.expect(dir, 0, "cancelled", "job", "cancel", job, "--task", "20")
	a.expect(dir, 1, "cancelled 2 of its 4 tasks", "job", "wait", job)
	if out, _, _ := a.run("job", "result", "--partial", job); out != "10\n40\n" {
		t.Errorf("the other tasks printed %q", out)
	}
}

func retriesMove(t *testing.T, a *process) {
	dir := t.TempDir()
	job := a.expect(dir, 0, "", "submit", "--retries", "3", "--", "exit 127")
	a.expect(dir, 1, "1 of 1 command failed", "job", "wait", job)
	logs := a.must("job", "logs", job)
	if strings.Count(logs, "== task 0/0") != 3 || !strings.Contains(logs, " on b ") || !strings.Contains(logs, " on c ") {
		t.Errorf("want three attempts on two nodes:\n%s", logs)
	}
}
