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

func TestAbsentLibrary(t *testing.T) {
	for stderr, want := range map[string]string{
		"./main: error while loading shared libraries: libone.so.1: cannot open shared object file\n": "libone.so.1",
		"Error loading shared library libz.so.1: No such file or directory (needed by ./main)\n":      "libz.so.1",
		"sh: 1: main: not found\n": "",
	} {
		if got := absentLibrary([]byte(stderr)); got != want {
			t.Errorf("%q: got %q, want %q", stderr, got, want)
		}
	}
}
