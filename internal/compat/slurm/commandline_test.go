package slurm

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

func TestPrecedence(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("SBATCH_JOB_NAME", "variable")
	t.Setenv("SBATCH_TIMELIMIT", "7")
	o := &script.Options{}
	translate(t, "#SBATCH -J script -t 5 --mem 9G -c 2 -p short\n", o, Option{"time", "0:01"}, Option{"mem-per-cpu", "1G"})
	if o.Spec.Name != "variable" || o.Timeout != time.Minute || o.Spec.Memory != 2<<30 {
		t.Errorf("the options are %+v", o)
	}
	if !slices.Contains(o.Spec.Env, "SLURM_JOB_PARTITION=short") {
		t.Errorf("the variables are %q", o.Spec.Env)
	}
}

func TestExportOverridesDefaults(t *testing.T) {
	t.Chdir(t.TempDir())
	o := &script.Options{}
	got := translate(t, "#SBATCH --export=USER=ann\n", o)
	jobenv.Inherit(&o.Spec, got.Script, got.Export, nil)
	if !slices.Contains(o.Spec.SealedEnv, "USER=ann") || has(o.Spec.Env, "USER") {
		t.Errorf("the variables are %q and %q", o.Spec.SealedEnv, o.Spec.Env)
	}
}

func TestRefusals(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		directive string
		given     Option
		want      string
	}{
		{"--array=1-$N", Option{"qos", "low"}, "#SBATCH --array=1-$N"},
		{"-w big", Option{"exclude", "big"}, "leave no node"},
		{"", Option{"nodelist", "laptop"}, "leave no node"},
		{"", Option{"mem", "lots"}, "--mem=lots: it is not a size"},
		{"", Option{"dependency", "after:a"}, "only afterok"},
		{"", Option{"dependency", "afterok:a?afterok:b"}, "only afterok"},
		{"", Option{"dependency", "afterok:123"}, "123 is not a job"},
	} {
		if err := os.WriteFile("job.sh", []byte("#SBATCH "+c.directive), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Translate(&script.Options{Words: []string{"job.sh"}}, []Option{c.given}, members)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %v: got %v, want %q", c.directive, c.given, err, c.want)
		}
	}
}

func TestPlacementAndSlots(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]struct {
		nodes, labels string
		slots         int
	}{
		"-c 16 -w gpu[1-2]":        {nodes: "gpu1", slots: 8},
		"-c 16 -x big":             {nodes: "gpu1", slots: 8},
		"-c 16 -w other -x theirs": {slots: 16},
		"-c 16 -C fast":            {labels: "fast", slots: 8},
		"-c 16 -C skylake":         {slots: 16},
		"-n 8 -c 2 --overcommit":   {slots: 2},
		"--mincpus 3":              {slots: 3},
		"-G 2 --cpus-per-gpu 3":    {slots: 6},
		"-G 2 --ntasks-per-gpu 2":  {slots: 4},
	} {
		o := &script.Options{}
		translate(t, "#SBATCH "+line, o)
		need := o.Spec.Require
		if strings.Join(need.Nodes, " ") != want.nodes || strings.Join(need.Labels, " ") != want.labels || need.Cores != want.slots {
			t.Errorf("%s: got %+v, want %+v", line, need, want)
		}
	}
}
