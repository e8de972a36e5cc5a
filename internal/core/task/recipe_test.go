package task_test

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// TestRecipe checks that the recipe depends on exactly the things that determine the result.
func TestRecipe(t *testing.T) {
	b := newBlocks()
	r := task.NewRunner(task.Config{Store: b, Inputs: b, Dir: t.TempDir()})
	shell := func(text string) *protocol.Program { return &protocol.Program{Kind: protocol.Exec, Command: text} }
	all := func(files []string, k protocol.Key, change func(m *protocol.Manifest)) []protocol.Digest {
		t.Helper()
		m := b.job(t, files, 100, protocol.Stage{Name: "map", Kind: protocol.MapStage, Steps: steps(shell("x")), Partitions: 2},
			protocol.Stage{Name: "reduce", Kind: protocol.ReduceStage, Tasks: 2, Steps: steps(shell("y"))})
		var sources []storage.Source
		for _, root := range m.Inputs {
			sources = append(sources, storage.Source{Root: root, Name: "file"})
		}
		splits, table, err := storage.CutInputs(t.Context(), b, b, sources, storage.Cut{Steady: true})
		if err != nil {
			t.Fatal(err)
		}
		m.Stages[0].Splits, m.Stages[0].Tasks = splits, table.Count
		change(m)
		w := task.Work{Manifest: m, Job: b.add(t, "any"), Task: k}
		if k.Stage == 0 {
			w.Inputs = []protocol.Input{{CID: splits}}
		} else {
			for i := range m.Stages[0].Tasks {
				w.Inputs = append(w.Inputs, protocol.Input{CID: b.add(t, files[i])})
			}
		}
		return r.Recipes(t.Context(), w)
	}
	of := func(files []string, k protocol.Key, change func(m *protocol.Manifest)) protocol.Digest {
		return all(files, k, change)[0]
	}
	same := func(*protocol.Manifest) {}
	files := []string{"a\n", "b\n", "c\n"}
	first, reduce := of(files, protocol.Key{}, same), of(files, protocol.Key{Stage: 1}, same)
	for name, other := range map[string]protocol.Digest{
		"another job":            of(files, protocol.Key{}, func(m *protocol.Manifest) { m.Name, m.Copies = "other", 2 }),
		"other files in the job": of([]string{"a\n", "x\n"}, protocol.Key{}, same),
		"another task index":     of([]string{"x\n", "a\n"}, protocol.Key{Index: 1}, same),
	} {
		if other != first {
			t.Errorf("%s: the recipe changed", name)
		}
	}
	seen := map[protocol.Digest]string{first: "the first", reduce: "a reduce"}
	for name, other := range map[string]protocol.Digest{
		"another file":      of([]string{"x\n", "b\n", "c\n"}, protocol.Key{}, same),
		"another task":      of(files, protocol.Key{Index: 1}, same),
		"another program":   of(files, protocol.Key{}, func(m *protocol.Manifest) { m.Stages[0].Steps = steps(shell("z")) }),
		"a combiner":        of(files, protocol.Key{}, func(m *protocol.Manifest) { m.Stages[0].Combine = shell("y") }),
		"an environment":    of(files, protocol.Key{}, func(m *protocol.Manifest) { m.Env = []string{"A=1"} }),
		"an image":          of(files, protocol.Key{}, func(m *protocol.Manifest) { image.Attach(m, &api.Image{Digest: "1"}) }),
		"another image":     of(files, protocol.Key{}, func(m *protocol.Manifest) { image.Attach(m, &api.Image{Digest: "2"}) }),
		"another partition": of(files, protocol.Key{Stage: 1, Index: 1}, same),
		"another result":    of([]string{"a\n", "x\n", "c\n"}, protocol.Key{Stage: 1}, same),
		"another format":    of(files, protocol.Key{Stage: 1}, func(m *protocol.Manifest) { m.Stages[0].Packed = true }),
	} {
		if before, known := seen[other]; known {
			t.Errorf("%s has the recipe of %s", name, before)
		}
		seen[other] = name
	}

	by := func(submitter peer.ID, files ...protocol.File) []protocol.Digest {
		return all([]string{"a\n"}, protocol.Key{}, func(m *protocol.Manifest) { m.Submitter, m.Stages[0].Programs()[0].Files = submitter, files })
	}
	if ann, bob := by("ann"), by("bob"); len(ann) != 2 || ann[0] != bob[0] || ann[1] == bob[1] {
		t.Errorf("two submitters have the recipes %x and %x; want a shared one, and then one each", ann, bob)
	}
	launcher := protocol.File{Name: shellcmd.Launcher}
	if ann, bob := by("ann", launcher), by("bob", launcher); len(ann) != 1 || ann[0] == bob[0] {
		t.Errorf("with an environment, two submitters have the recipes %x and %x; want one each", ann, bob)
	}
}

// TestOpsRevision checks that only tasks with built-in operations depend on their revision.
func TestOpsRevision(t *testing.T) {
	shell, sum := &protocol.Program{Kind: protocol.Exec, Command: "x"}, &protocol.Program{Kind: protocol.Builtin, Func: "sum"}
	for _, c := range []struct {
		stage protocol.Stage
		want  bool
	}{
		{protocol.Stage{Steps: steps(shell)}, false},
		{protocol.Stage{Steps: steps(shell, sum)}, true},
		{protocol.Stage{Steps: steps(shell), Combine: sum}, true},
	} {
		if got := len(task.OpsRevision(&c.stage)) > 0; got != c.want {
			t.Errorf("%+v depends on the revision: %v, want %v", c.stage, got, c.want)
		}
	}
}
