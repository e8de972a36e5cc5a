package batch

import "testing"

func TestAbsentProgram(t *testing.T) {
	for stderr, want := range map[string]string{
		"apptainer: not found\n":                                           "apptainer",
		"./a.sh: line 3: docker: command not found\n":                      "docker",
		"sh: 1: ./my job.sh: not found\n":                                  "./my job.sh",
		"sh: line 1: ./b.sh: cannot execute: required file not found\n":    "./b.sh",
		"sh: ./b.sh: /bin/zsh: bad interpreter: No such file or directory": "./b.sh",
		"the key was not found\n":                                          "",
	} {
		if got := absentProgram([]byte(stderr)); got != want {
			t.Errorf("%q: got %q, want %q", stderr, got, want)
		}
	}
}
