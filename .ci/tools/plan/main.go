// Command plan selects the checks that .ci/run performs.
//
//	plan all          every check
//	plan gate N       the checks for every commit, and rotation N of the others; N is taken modulo 6
//	plan changed      the checks for the files on standard input, whose names each end with a NUL
//
// It runs in the root of the repository, and prints one check on each line, as a [kind] and a name.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "plan:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	t, err := loadTree(".")
	if err != nil {
		return err
	}
	p, err := choose(t, args)
	if err != nil {
		return err
	}
	for _, check := range p.sorted() {
		fmt.Println(check)
	}
	return nil
}

func choose(t *tree, args []string) (plan, error) {
	switch {
	case len(args) == 1 && args[0] == "all":
		return planAll(t), nil
	case len(args) == 2 && args[0] == "gate":
		n, err := strconv.ParseUint(args[1], 10, 64)
		if err != nil {
			return plan{}, fmt.Errorf("reading the rotation: %w", err)
		}
		return planGate(t, int(n%rotations)), nil
	case len(args) == 1 && args[0] == "changed":
		names, err := io.ReadAll(os.Stdin)
		if err != nil {
			return plan{}, fmt.Errorf("reading the changed files: %w", err)
		}
		return planChanged(t, strings.FieldsFunc(string(names), isNUL)), nil
	}
	return plan{}, errors.New("usage: plan all | gate N | changed")
}

func isNUL(r rune) bool { return r == 0 }
