package slurm

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

func TestNodes(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	able := []string{protocol.LabelRanks, protocol.LabelRankNetwork}
	away := worker("away", 8, 2, 1<<34, able...)
	away.State = api.Away
	mesh := []api.Peer{
		worker("a", 8, 2, 1<<34, able...), worker("b", 4, 0, 1<<34, able...), worker("c", 2, 0, 1<<30, able...), away, worker("plain", 8, 0, 1<<34),
	}
	for _, c := range []struct {
		text         string
		flag         int // --nodes
		nodes, cores int
		env, problem string
	}{
		{text: "#SBATCH -N 2", nodes: 2, env: "NNODES=2 NTASKS=2 TASKS_PER_NODE=1(x2)"},
		{text: "#SBATCH -N 2 --ntasks-per-node 2 -c 2", nodes: 2, cores: 4, env: "NTASKS=4 CPUS_PER_TASK=2 JOB_CPUS_PER_NODE=4(x2)"},
		{text: "#SBATCH -N 3 -n 5", nodes: 3, cores: 2, env: "NTASKS=5 TASKS_PER_NODE=2(x2),1"},
		{text: "#SBATCH -N 2-9", nodes: 3},
		{text: "#SBATCH -N 3 -n 2", nodes: 2},
		{text: "#SBATCH -n 4", cores: 4, env: "NNODES=1 TASKS_PER_NODE=4"},
		{text: "#SBATCH -N 1", env: "NNODES=1"},
		{text: "#SBATCH -N 9", flag: 2, nodes: 2},
		{text: "srun hostname", flag: 2, nodes: 2, env: "NNODES=2"},
		{text: "#SBATCH -N 2\nssh $SLURM_NODELIST", nodes: 2},
		{text: "#SBATCH -N 9", nodes: 3, env: "NNODES=3", problem: "#SBATCH -N 9 cannot be honored: the script runs on 3 nodes"},
		{text: "#SBATCH -N 3 -c 4", nodes: 3, cores: 2, problem: "4 CPUs on each node, but gets 2"},
		{text: "#SBATCH -N 3 --mem 2G", nodes: 2, problem: "runs on 2 nodes"},
		{text: "#SBATCH -N 2 --gpus 2", env: "GPUS_ON_NODE=2", problem: "runs on one node"},
		{text: "#SBATCH -N 2 -n 4\nsrun sh -c 'echo done >> log'", cores: 4, env: "NTASKS=4", problem: "its tasks append to log,"},
		{text: "#SBATCH -N 2\nsrun sh -c 'date >>log$SLURM_PROCID' >>all", nodes: 2},
		{text: "#SBATCH -N 2\nsrun sh -c 'date >$HOME/h.$SLURM_PROCID'", problem: "/h.*, and nodes share only"},
		{text: "#SBATCH -N 2\nmpirun python w.py ~/part", problem: "/part, and nodes share only"},
		{text: "#SBATCH -N 2\nexport D=/scratch/a; mkdir $D; srun bash -c 'prog $D/b'", problem: "write to /scratch/a/b,"},
		{text: "#SBATCH -N 2\ncd /scratch; srun prog", problem: "write to /scratch,"},
		{text: "#SBATCH -N 2\nsrun /opt/prog /data/in -o /tmp/out $HOME; cp out ~/kept", nodes: 2},
		{text: "#SBATCH -N 2\ndocker run x", problem: "it mentions docker"},
	} {
		if err := os.WriteFile("job.sh", []byte(c.text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		o := &script.Options{Words: []string{"job.sh"}}
		o.Spec.Ranks.Nodes = c.flag
		got, err := Translate(o, nil, meshOf(mesh...))
		if err != nil {
			t.Fatal(err)
		}
		got.Close()
		problems := strings.Join(got.Problems, "\n")
		if o.Spec.Ranks != (protocol.Ranks{Nodes: c.nodes, FirstOnly: c.nodes > 0}) || o.Spec.Require.Cores != c.cores ||
			!strings.Contains(problems, c.problem) || (problems == "") != (c.problem == "") {
			t.Errorf("%q: got %+v with %d cores, and the problems %q", c.text, o.Spec.Ranks, o.Spec.Require.Cores, problems)
		}
		for pair := range strings.FieldsSeq(c.env) {
			if !slices.Contains(o.Spec.Env, "SLURM_"+pair) {
				t.Errorf("%q: %q lacks %s", c.text, o.Spec.Env, pair)
			}
		}
	}
}

func TestRanksOfOtherScriptsGetNoVariablesOfSlurm(t *testing.T) {
	t.Chdir(t.TempDir())
	o := &script.Options{}
	o.Spec.Ranks.Nodes = 2
	translate(t, "echo ${SLURM_PROCID:-$NODE_RANK}\n", o)
	if len(o.Spec.Env) > 0 || o.Spec.Ranks.FirstOnly {
		t.Errorf("the job is %+v", o.Spec)
	}
}

func TestMPIOnEveryRankIsAProblem(t *testing.T) {
	for _, firstOnly := range []bool{false, true} {
		o := &script.Options{Words: []string{"mpirun", "prog"}, IsCommand: true}
		o.Spec.Ranks = protocol.Ranks{Nodes: 2, FirstOnly: firstOnly}
		got, err := Translate(o, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		got.Close()
		if warns := strings.Contains(strings.Join(got.Problems, ""), "2 times; add --first-only"); warns == firstOnly {
			t.Errorf("%+v has the problems %q", o.Spec.Ranks, got.Problems)
		}
	}
}
