package script

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestCheckpointDir(t *testing.T) {
	array := Array{Indexes: []int{7}}
	for name, c := range map[string]struct {
		Options
		dir, returns string
		sent         bool
	}{
		"new":              {Options{Checkpoint: "./ckpt/"}, "ckpt", "ckpt/**", false},
		"existing":         {Options{Checkpoint: "src", Returns: []string{"out"}}, "src", "out src/**", true},
		"already returned": {Options{Checkpoint: "ckpt", Returns: []string{"."}}, "ckpt", "**", false},
		"hidden":           {Options{Checkpoint: ".ckpt", Returns: []string{"."}}, ".ckpt", "** .ckpt/**", false},
		"array":            {Options{Checkpoint: "ckpt", Array: array}, "ckpt", "task-7/ckpt/**", false},
		"indexed":          {Options{Checkpoint: "ckpt{}", Array: array}, "ckpt7", "ckpt7/**", false},
	} {
		t.Run(name, func(t *testing.T) {
			c.Words = []string{"a.py"}
			job, commands, err := build(t, c.Options)
			if err != nil {
				t.Fatal(err)
			}
			e := commands[0]
			_, sent := job.packed.Input("src/run")
			if e.Checkpoint != c.dir || strings.Join(e.ReturnAs, " ") != c.returns || sent != c.sent {
				t.Errorf("saves %q and returns %q; sent: %t", e.Checkpoint, e.ReturnAs, sent)
			}
			if !slices.Contains(job.Spec.Require.Labels, protocol.LabelCheckpoints) {
				t.Error("a worker of an earlier release may take the job")
			}
		})
	}
}

func TestInvalidCheckpointDir(t *testing.T) {
	for _, dir := range []string{".", "../up", "/elsewhere", "ckpt*", "ckpt{}", "in.txt", "in.txt/a", ".meshnode-checkpoint"} {
		_, _, err := build(t, Options{Words: []string{"a.py"}, Checkpoint: dir})
		if err == nil || !strings.Contains(err.Error(), "--checkpoint") {
			t.Errorf("%s: got %v", dir, err)
		}
	}
}
