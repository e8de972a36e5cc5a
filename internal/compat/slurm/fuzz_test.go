package slurm

import (
	"slices"
	"testing"
)

// FuzzDirectives checks that a directive after the first command is reported, and has no effect.
func FuzzDirectives(f *testing.F) {
	f.Add("#!/bin/sh\n#SBATCH -J 'a b' --mem=4G # comment\n#SBATCH --time 1:00 -c2\n")
	f.Add("#SBATCH --container-image=registry#image -\"\necho\n#SBATCH -N 2")
	f.Fuzz(func(t *testing.T, script string) {
		directives, late := parse(script + "\n")
		again, later := parse(script + "\ntrue\n#SBATCH --hold\n")
		if !slices.Equal(again, directives) || len(later) != len(late)+1 {
			t.Errorf("after a command, %v and %q become %v and %q", directives, late, again, later)
		}
	})
}
