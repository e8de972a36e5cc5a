package launcher

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// node is the files of a node whose cache has the conda environments ml and bio, and a virtual environment.
type node string

func newNode(t *testing.T) node {
	t.Helper()
	root := t.TempDir()
	files := map[string]string{
		"cache/ml/conda-meta/htslib-1.0-0.json": "", "cache/ml/etc/conda/activate.d/a.sh": "export SET=$UNSET${CONDA_PREFIX##*/}",
		"cache/ml/bin/only-ml": "", "cache/bio/conda-meta/x": "", "sw/bin/qc": "#!/bin/sh\necho qc\n", "job/placed/.keep": "",
		"task/.profile": "PATH=/usr/bin:/bin; echo $UNSET >/dev/null", "job/options.sh": "declare first=$1; shift; return 3",
		"job/stale/bin/activate": "VIRTUAL_ENV=/nonexistent", "job/own/bin/activate": "VIRTUAL_ENV=$PWD/own PATH=$PWD/own/bin:$PATH",
		"job/etc/profile.d/site.sh": `module() { [ "$2" = python/3 ] && PATH=$PWD/own/bin:$PATH; }; export -f module`,
		"job/.bashrc":               "alias python='echo alias'; export BASH_ENV=/dev/null",
		"job/pyproject.toml":        "[tool.pdm.scripts]\ntest.cmd = 'x'\n[tool.pixi.tasks.true]\n[tool.pixi.dependencies]\npython = '*'\n",
		"job/own/bin/python":        "#!/bin/sh\necho own\n",
		"job/etc/profile.d/real.sh": `module() { echo real "$@"; }; conda() { [ "$2" = theirs ] && echo real "$@"; }`,
	}
	for _, name := range []string{"ml", "bio", "venv"} {
		files["cache/"+name+"/bin/python"] = "#!/bin/sh\necho " + name + ` "$@"` + "\n"
	}
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return node(root)
}

// run runs a script with the launcher, as if the node had provided its environments.
func (n node) run(t *testing.T, l Launcher, script string) (stdout, stderr string, ok bool) {
	t.Helper()
	root := string(n)
	l.Dir, l.Home, l.Shell.Commands = "/people/u/p", "/people/u", true
	if err := os.WriteFile(root+"/launcher", l.Script(), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(root+"/script", []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", root+"/launcher", "sh", "-c", root+"/script a b")
	cmd.Dir = root + "/job"
	cmd.Env = []string{"PATH=/usr/bin:/bin", "HOME=" + root + "/task", "MESHNODE_DIR=" + root, "MESHNODE_PLACES=" + root + "/job/placed"}
	for _, e := range l.Environments {
		name := map[string]string{envspec.CondaVar: "ml", envspec.ExtraVar(0): "bio", envspec.VirtualVar: "venv"}[e.Variable]
		cmd.Env = append(cmd.Env, e.Variable+"="+root+"/cache/"+name)
	}
	var errors strings.Builder
	cmd.Stderr = &errors
	out, err := cmd.Output()
	return strings.Join(strings.Fields(string(out)), " "), errors.String(), err == nil
}

func TestScripts(t *testing.T) {
	needs.Tools(t, "bash")
	const bash, lax, sh = "#!/bin/bash\nset -euo pipefail\n", "#!/bin/bash\n", "#!/bin/sh\n"
	n := newNode(t)
	conda := Launcher{Shell: envplan.Shell{SkipsBase: true}, Environments: []Environment{
		{Variable: envspec.ExtraVar(0), Path: "/data/bio"},
		{Variable: envspec.CondaVar, Path: "/people/u/conda/envs/ml", Exports: map[string]string{"DATA": "it's /people/u/conda/envs/ml/x"}},
	}}
	venv := Launcher{Environments: []Environment{{Variable: envspec.VirtualVar, Path: "/people/u/p/.venv"}}}
	placed := Launcher{Environments: []Environment{{Variable: envspec.VirtualVar, Path: string(n) + "/job/placed"}}}
	standIn := Launcher{Environments: venv.Environments, Shell: envplan.Shell{StandsIn: true}}
	modules := Launcher{Shell: envplan.Shell{Modules: []envplan.Module{
		{Name: "qc/1", Dirs: []string{string(n) + "/sw/bin"}, Paths: map[string]string{"PATH": string(n) + "/sw/bin"}, Sent: true},
		{Name: "unsent/1", Dirs: []string{"/nonexistent"}, Remedy: "add --file /sw"},
	}}}
	for _, c := range []struct {
		launcher             Launcher
		script, want, reason string // the script must fail if it has a reason
	}{
		{conda, bash + `echo $SET "${DATA/$CONDA_PREFIX}" ${MESHNODE_ENVS##*/}`, "ml it's /x bio", ""},
		{conda, "#!/bin/bash -l\npython", "ml", ""},
		{conda, bash + "source ~/.bashrc; . ~/.profile; python; echo $-", "ml ehuB", ""},
		{conda, bash + `eval "$(conda shell.bash hook)"; conda activate ml; python; conda deactivate`, "ml", ""},
		{conda, bash + `source "$(conda info --base)/etc/profile.d/conda.sh"; mamba activate ~/conda/envs/ml; python`, "ml", ""},
		{conda, bash + "source /opt/miniconda3/bin/activate; source activate ml; python; source deactivate", "ml", ""},
		{conda, bash + "source /x/bin/activate /data/bio; python; command -v only-ml || micromamba activate ml; python", "bio ml", ""},
		{conda, bash + "conda run --no-capture-output -n bio python -V; conda run --name=ml python; python", "bio -V ml ml", ""},
		{conda, lax + "conda activate other || true; python", "", "environment other is not in this task"},
		{conda, lax + "conda run -n other python", "", "environment other is not in this task"},
		{conda, bash + "conda install numpy", "", "this node has no conda"},
		{conda, bash + ". etc/profile.d/real.sh; module load x; conda activate theirs; conda activate bio; python", "real load x real activate theirs bio", ""},
		{conda, sh + "module load anaconda; conda activate ml; source activate ml; python; deactivate", "ml", ""},
		{conda, sh + "conda activate other; python", "", "environment other is not in this task"},
		{conda, sh + "conda activate bio; python", "", "#!/bin/bash"},
		{conda, bash + "module purge; module use /x; ml HTSlib/2 only-ml; module -q add miniconda3/4; module unload x; module list; ml", "", ""},
		{venv, bash + "source .venv/bin/activate; python; deactivate; cd own; . ../.venv/bin/activate; . ~/p/.venv/bin/activate", "venv", ""},
		{venv, bash + "uv sync; uv run --frozen x.py 1; uv run -m y; uv run --extra z python", "venv x.py 1 venv -m y venv", ""},
		{venv, lax + "workon .venv; python; workon other; python", "venv", "other is not in this task"},
		{venv, bash + "poetry install; poetry run python 1; pdm run x.py; pixi run --frozen python", "venv 1 venv x.py venv", ""},
		{venv, bash + "cd own; pdm run test", "", "only pdm can run the project's task test"},
		{venv, bash + "pixi run true", "", "only pixi can run the project's task true"},
		{venv, bash + "pixi run -e other python", "", "pixi run -e is not supported"},
		{venv, bash + "uv run --with x python", "", "uv run --with"},
		{venv, lax + "source other/bin/activate; python", "", "other is not in this task"},
		{venv, lax + "source stale/bin/activate; python", "", "/nonexistent is not in this task"},
		{venv, sh + "bash -c '. other/bin/activate; python'", "", "other is not in this task"}, // as in a recipe
		{venv, bash + "source own/bin/activate; python", "own", ""},
		{venv, lax + `source options.sh; echo $? $first "$@"; . options.sh c; echo $first "$@"`, "3 a b c b", ""},
		{placed, bash + `placed/bin/python; echo ${VIRTUAL_ENV##*/}`, "venv placed", ""},
		{standIn, bash + "conda activate other; python", "venv", ""},
		{Launcher{}, lax + "source .venv/bin/activate; echo went on", "", "--python-env"},
		{Launcher{}, sh + "source .venv/bin/activate; echo went on", "", "--python-env"},
		{modules, bash + "module load qc/1 sort/9; qc", "qc", ""},
		{modules, lax + "module load unsent/1; echo $?", "1", ""},
		{modules, bash + "module load unsent/1", "", "task; add --file /sw, or add --env LOADEDMODULES=unsent/1"},
		{modules, bash + "export LOADEDMODULES=qc/1:unsent/1; module is-loaded qc/1 || module load unsent/1 qc/1; qc; ml; module is-loaded qc/1", "qc", ""},
		{modules, bash + ". etc/profile.d/real.sh; module load qc/1; qc", "real load qc/1 qc", ""},
		{venv, lax + "source own/bin/activate; source .venv/bin/activate; python", "venv", ""},
		{venv, bash + "unset VIRTUAL_ENV; source .venv/bin/activate; python", "venv", ""},
		{venv, bash + "source own/bin/activate; . ~/.profile; python; bash -lc python", "own own", ""},
		{modules, bash + ". etc/profile.d/site.sh; module load qc/1; qc; bash -ec 'module load python/3; python'", "qc own", ""},
		{modules, lax + ". etc/profile.d/site.sh; module load sort/9; echo $?", "1", ""},
		{venv, bash + ". etc/profile.d/site.sh; module load python/3; python", "venv", ""},
		{conda, bash + `IFS=$'\n\t'; module load Sort/9; conda info --base >/dev/null`, "", ""},
		{conda, bash + "shopt -s nullglob; module load absent", "", "absent is not in this task"},
		{venv, bash + ". ./.bashrc\npython; bash -c 'workon .venv && declare -F workon'", "venv workon", ""},
		{Launcher{Shell: envplan.Shell{UsesAliases: true}}, bash + ". ./.bashrc\npython", "alias", ""},
		{venv, bash + "uv run --frozen", "", "needs a command"},
		{Launcher{Shell: envplan.Shell{Path: []string{string(n) + "/sw/bin"}}}, "#!/bin/bash -l\nqc", "qc", ""},
		{Launcher{Shell: envplan.Shell{OptionalModules: true}}, bash + "module load absent", "", ""},
	} {
		got, errors, ok := n.run(t, c.launcher, c.script)
		if got != c.want || ok != (c.reason == "") || !strings.Contains(errors, c.reason) {
			t.Errorf("%q printed %q and %q, success %t; want %q and %q", c.script, got, errors, ok, c.want, c.reason)
		}
	}
}

func TestModuleNotices(t *testing.T) {
	needs.Tools(t, "bash")
	l := Launcher{Shell: envplan.Shell{Modules: []envplan.Module{{Name: "sort/9", Dirs: []string{"/nonexistent"}, Remedy: "add --file /sw"}}}}
	_, stderr, ok := newNode(t).run(t, l, "#!/bin/bash\nprintf 50%% >&2; module load absent sort/9; module load absent; true")
	var notices ModuleNotices
	for i := range len(stderr) {
		_, _ = notices.Write([]byte{stderr[i]})
	}
	got := notices.Warnings
	if !ok || len(got) != 2 || !strings.Contains(got[0], "could not load the module absent") ||
		!strings.HasSuffix(got[1], "/sort for the module sort/9; to use yours, add --file /sw") {
		t.Errorf("%q gives %q, success %t", stderr, got, ok)
	}
}
