package slurm

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/internal/frontend/script"
)

func TestImageDirectives(t *testing.T) {
	o := &script.Options{Words: []string{filepath.Join(t.TempDir(), "job.sh")}}
	for line, want := range map[string]string{
		`--container-image=debian:12 # a comment`:        "debian:12",
		`--container-image=r.example#lab/tool:1 -J x`:    "r.example/lab/tool:1",
		`--container-image r.example\#lab/tool`:          "r.example/lab/tool",
		`--container-image="docker://r.example:5000#ab"`: "r.example:5000/ab",
		`--container-image=dockerd://tool`:               "docker-daemon:tool",
		`--container-image=host#tool`:                    "",
		`--image=docker:lab/tool:1`:                      "lab/tool:1",
		`--image=a --image docker://b`:                   "b",
	} {
		if err := os.WriteFile(o.Words[0], []byte("#!/bin/sh\n#SBATCH "+line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, _, err := ImageOf(o, nil); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q and %v, want %q", line, got, err, want)
		}
		if got, _, _ := ImageOf(o, []Option{{pyxisImage, "given"}}); got != "given" {
			t.Errorf("%s overrides the command line", line)
		}
	}
}

func TestStepsInContainersAreFound(t *testing.T) {
	for text, want := range map[string]bool{
		"srun --container-image=x ls": true, "srun -n 2 \\\n  --image x ls": true,
		"# srun --container=x ls": false, "srun python a.py --image cat.png": false,
	} {
		if got := stepInContainer.MatchString(text); got != want {
			t.Errorf("%q: got %v", text, got)
		}
	}
}
