package envplan

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestCondaFileNamesTheEnvironment(t *testing.T) {
	home := newHome(t)
	for _, c := range []struct{ text, variable, want, problem string }{
		{"name: ml # ours\nprefix: /elsewhere/ml\ndependencies: [python]", "", "/miniforge3/envs/ml", ""},
		{"name: 'bio'", "CONDA_PREFIX=~/miniforge3", "/other/bio", ""},
		{"prefix: ../other/bio", "", "/other/bio", ""},
		{"name: absent", "", "", "conda env create -f environment.yml"},
		{"name: absent", "CONDA_PREFIX=~/miniforge3", "/miniforge3", "conda env create"},
		{"dependencies: []", "", "", "-n NAME"},
		{"name: [", "", "", "does not describe"},
	} {
		if err := os.WriteFile(home+"/empty/environment.yml", []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		p := plan(t, home, "empty", "make", c.variable, Request{Project: true})
		if strings.TrimPrefix(p.Source, home) != c.want || len(p.Problems) != min(1, len(c.problem)) || !strings.Contains(fmt.Sprint(p.Problems), c.problem) {
			t.Errorf("%+v: got %q with %q", c, p.Source, p.Problems)
		}
		got, err := Find("environment.yml", home+"/empty", []string{"HOME=" + home})
		if (err != nil) != (c.problem != "") || err == nil && got != home+c.want {
			t.Errorf("%+v: found %q, %v", c, got, err)
		}
	}
}

func TestCondaEnvironmentsAreFoundByName(t *testing.T) {
	home := newHome(t)
	if err := os.Mkdir(home+"/p/ml", 0o700); err != nil {
		t.Fatal(err)
	}
	for source, want := range map[string]string{
		"ml": "/miniforge3/envs/ml", "bio": "/other/bio", "base": "/miniforge3", "./ml": "./ml", ".venv": ".venv", "active": "active",
	} {
		if p := plan(t, home, "p", "make", "", Request{Source: source}); strings.TrimPrefix(p.Source, home) != want {
			t.Errorf("%s is %q, want %q", source, p.Source, want)
		}
	}
	if _, err := Find("absent", home, []string{"HOME=" + home}); err == nil {
		t.Error("an unknown name was accepted")
	}
}
