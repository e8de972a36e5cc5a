package jobenv

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
)

func TestInherit(t *testing.T) {
	const token = "correct-horse"
	environ := []string{"RATE=0.5", "N=1", "HF_TOKEN=" + token, "PATH=/opt", "DISPLAY=:0", "BASH_FUNC_f%%=() { :; }", "MESHNODE_DIR=/d"}
	for _, c := range []struct {
		script                string
		export                Export
		given                 api.JobSpec
		env, sealed, withheld string
		says                  string
		isProblem             bool
	}{
		{script: `RATE=${RATE:-0.1}; echo $PATH $UNSET`, sealed: "RATE", withheld: "HF_TOKEN N", says: "can read them: RATE"},
		{script: `echo $((N + 1)) $HF_TOKEN`, sealed: "HF_TOKEN N", withheld: "RATE", says: "can read them: HF_TOKEN, N"},
		{script: "import os\nos.environ.get('RATE')", sealed: "RATE", withheld: "HF_TOKEN N"},
		{script: `echo $DISPLAY`, withheld: "HF_TOKEN N RATE", says: "--env DISPLAY", isProblem: true},
		{script: `echo $DISPLAY`, export: Export{InImage: true}, withheld: "HF_TOKEN N RATE"},
		{script: `echo $HF_TOKEN`, export: Export{Scope: All}, sealed: "HF_TOKEN N RATE"},
		{export: Export{Scope: All}, sealed: "N RATE", says: "credentials (HF_TOKEN)"},
		{script: `echo $N $HF_TOKEN`, export: Export{Scope: None}, says: "--env N"},
		{export: Export{Scope: None, Items: []string{"A=1", "A=2", "RATE", "HF_TOKEN"}}, sealed: "HF_TOKEN RATE A"},
		{export: Export{Scope: All, Items: []string{"RATE=2"}}, sealed: "RATE N", says: "sets RATE"},
		{export: Export{Scope: None, Items: []string{"UNSET"}}, says: "UNSET", isProblem: true},
		{export: Export{Scope: None, Items: []string{"A=\xff"}}, says: "UTF-8", isProblem: true},
		{
			script: `echo $RATE $HF_TOKEN`, export: Export{Scope: All, Items: []string{"RATE=2"}},
			given: api.JobSpec{Env: []string{"RATE=3"}, Secrets: []string{"HF_TOKEN"}}, env: "RATE=3", sealed: "N",
		},
	} {
		spec := c.given
		report := Inherit(&spec, c.script, c.export, environ)
		var sealed []string
		for _, pair := range spec.SealedEnv {
			name, _, _ := strings.Cut(pair, "=")
			sealed = append(sealed, name)
		}
		got := []string{strings.Join(spec.Env, " "), strings.Join(sealed, " "), strings.Join(report.Withheld, " ")}
		if want := []string{c.env, c.sealed, c.withheld}; !slices.Equal(got, want) {
			t.Errorf("%q with %v: got %q, want %q", c.script, c.export, got, want)
		}
		text := fmt.Sprint(report)
		if !strings.Contains(text, c.says) || strings.Contains(text, token) || (len(report.Problems) > 0) != c.isProblem {
			t.Errorf("%q with %v: the report is %s", c.script, c.export, text)
		}
	}
}

func TestNamedLoginIsSealed(t *testing.T) {
	environ := []string{"REPO=https://correct-horse@host"}
	var spec api.JobSpec
	Inherit(&spec, "git clone $REPO", Export{}, environ)
	if len(spec.Env) > 0 || !slices.Equal(spec.SealedEnv, environ) {
		t.Errorf("sealed %q, and in clear text %q", spec.SealedEnv, spec.Env)
	}
}

func TestOnlySlurmProvidesUser(t *testing.T) {
	for given, want := range map[string]string{"": "--env USER", "USER=ada": ""} {
		spec := api.JobSpec{Env: strings.Fields(given)}
		report := Inherit(&spec, "ls /scratch/$USER", Export{Plain: true}, []string{"USER=ada"})
		if got := strings.Join(report.Flags, " "); got != want {
			t.Errorf("a job with %q gets the flags %q, want %q", given, got, want)
		}
	}
}

func TestProjectVariables(t *testing.T) {
	environ := []string{"LR=1", "BATCH=2", "HF_TOKEN=x", "REPO=https://x@host", "PYTHONPATH=src:.", "R_LIBS=/r", "DISPLAY=:0"}
	for _, c := range []struct {
		export Export
		want   string // Env, SealedEnv and LeftOut
	}{
		{Export{}, "[] [BATCH=2 HF_TOKEN=x] [{variables [LR PYTHONPATH] 0} {search-paths [R_LIBS] 0} {credential-variables [REPO] 0}]"},
		{Export{ProjectAll: true, Scope: All},
			"[] [BATCH=2 LR=1 PYTHONPATH=src:.] [{search-paths [R_LIBS] 0} {credential-variables [HF_TOKEN REPO] 0}]"},
		{Export{ProjectAll: true, Scope: None, Items: []string{"HF_TOKEN"}}, "[] [HF_TOKEN=x] []"},
	} {
		var spec api.JobSpec
		report := Inherit(&spec, "echo $BATCH $HF_TOKEN", c.export, environ)
		if got := fmt.Sprint(spec.Env, spec.SealedEnv, report.LeftOut); got != c.want {
			t.Errorf("%+v: got %s, want %s", c.export, got, c.want)
		}
	}
}
