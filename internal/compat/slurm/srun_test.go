//go:build unix

package slurm

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
)

func TestStepsStayInTheTasksDirectory(t *testing.T) {
	task, tmp := t.TempDir(), t.TempDir()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", ". shims/start; sh shims/srun true")
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "TMPDIR=" + tmp, "SLURM_NTASKS=1", "SLURM_MESHNODE_CPUS=1",
		shellcmd.CheckpointVar + "=" + filepath.Join(task, shellcmd.CheckpointPath),
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if left, _ := os.ReadDir(tmp); len(left) > 0 {
		t.Errorf("srun left %v in $TMPDIR", left)
	}
	if made, _ := os.ReadDir(task); len(made) != 1 || !workspace.IsCache(made[0].Name()) {
		t.Errorf("srun made %v, want one entry that is not returned", made)
	}
}

// TestStepsWaitForCPUs runs steps in a job with two CPUs. A step that holds one ends when the script
// creates the file "go".
func TestStepsWaitForCPUs(t *testing.T) {
	srun, err := filepath.Abs("shims/srun")
	if err != nil {
		t.Fatal(err)
	}
	const prelude = `srun() { sh "$SRUN" "$@"; }
		await() { until [ -s "$1" ]; do sleep 0.02; done; }
		hold='echo $$ >"$0"; until [ -e go ]; do sleep 0.02; done'
	`
	for name, code := range map[string]string{
		"the third waits": `srun -n1 sh -c "$hold" a & srun -n1 sh -c "$hold" b & await a; await b
			srun -n1 test -e go 2>waiting & third=$!
			await waiting; touch go; wait $third`,
		"a wide step waits": `srun -n1 sh -c "$hold" a & await a
			srun -n1 -c 2 test -e go 2>waiting & wide=$!
			await waiting; touch go; wait $wide`,
		"overlap":     `srun -n1 -c2 sh -c "$hold" a & await a; srun -n1 --overlap touch go; wait`,
		"killed step": `srun -n1 -c2 sh -c "$hold" a & await a; kill -9 $(cat a); srun -n1 true`,
		"nested step": `srun -n1 -c2 sh "$SRUN" true`,
		"MPI":         `srun printenv PMI_PORT && ! srun -n1 printenv PMI_PORT && ! srun --mpi=none printenv PMI_PORT`,
		"MPI alone":   `echo '[ -z "$SLURM_STEP_ID" ] # mpi4py' >a.py; srun -n1 sh a.py`,
		"MPI copies":  `srun --mpi=none true 2>&1 | grep 'separate copies'`,
		"other nodes": `export SLURM_MESHNODE_HOSTS=a,b SLURMD_NODENAME=a SLURM_JOB_NUM_NODES=2; srun -n1 -w gpu7 true && srun -n1 -r2 true`,
		"host names":  `[ "$(sh "${SRUN%/*}/scontrol" show hostnames 'a,n[08-10,3]x[1-2]' | xargs)" = "a n08x1 n08x2 n09x1 n09x2 n10x1 n10x2 n3x1 n3x2" ]`,
		"MPI program": `echo '# mpi4py' >a.py; srun sh a.py 2>&1 | grep 'start it with mpirun'`,
		"containers":  `for o in --container-image=x --container --image=x; do srun $o true 2>&1 | grep 'submit --image' || exit; done`,
		"multi-prog":  `srun --multi-prog a.conf 2>&1 | grep SLURM_PROCID`,
		"MPI slots": `mkdir bin; printf '#!/bin/sh\nexit 1' >bin/mpirun; chmod +x bin/mpirun; printf 'a slots=1\nb slots=2\n' >hosts
			export PATH=$PWD/bin:$PATH MESHNODE_HOSTFILE=hosts MESHNODE_PROGRAM=true SLURM_MESHNODE_SHARED=.
			sh "${SRUN%/*}/mpirun" -np 4 x 2>&1 | grep '3 slots.*--cpus' && ! sh "${SRUN%/*}/mpirun" -np 3 x 2>&1 | grep hint`,
		"program in the working directory": `printf '#!/bin/sh\ntouch ran' >own; chmod +x own; cp own uname
			! srun own 2>refusal && grep -F 'write ./own' refusal && srun uname && [ ! -e ran ] && srun ./own && [ -e ran ]`,
		"step IDs": `srun true; [ "$(srun -n1 --time 5 --ntasks-per-node 2 printenv SLURM_STEP_ID)" = 1 ]`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			cmd := exec.CommandContext(ctx, "sh", "-c", prelude+code)
			cmd.Dir = t.TempDir()
			cmd.WaitDelay = time.Second
			cmd.Env = append(os.Environ(), "SRUN="+srun, "SLURM_NTASKS=2", "SLURM_MESHNODE_CPUS=2", "SLURM_MESHNODE_TASK_CPUS=1",
				"SLURM_MESHNODE_STEPS="+filepath.Join(cmd.Dir, "steps"))
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}

func TestTasksHaveTheirOwnScratch(t *testing.T) {
	for _, sandbox := range []string{"", "1"} {
		task, tmp := t.TempDir(), t.TempDir()
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `. shims/start; test -d "$SLURM_SCRATCH" && printenv SLURM_TMPDIR`)
		cmd.Env = []string{
			"PATH=" + os.Getenv("PATH"), "TMPDIR=" + tmp, "SLURM_MESHNODE_CPUS=1", "MESHNODE_SANDBOX=" + sandbox,
			shellcmd.CheckpointVar + "=" + filepath.Join(task, shellcmd.CheckpointPath),
		}
		want := tmp
		if sandbox == "" { // $TMPDIR is the machine's
			want = task + "/."
		}
		if out, err := cmd.CombinedOutput(); err != nil || !strings.HasPrefix(string(out), want) {
			t.Errorf("got %q, %v; want a directory at %s", out, err, want)
		}
	}
}
