// Command changed selects the checks for a set of changed files, on behalf of ".ci/run changed".
//
// It runs in the root of the repository, and reads the files' names from standard input, each followed by a
// NUL. It prints one check on each line, as a kind and a name. See [plan] for the rules.
package main

import (
	"fmt"
	"io"
	"os"
	"strings"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "changed:", err)
		os.Exit(1)
	}
}

func run() error {
	names, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	t, err := loadTree(".")
	if err != nil {
		return err
	}
	for _, c := range choose(t, strings.FieldsFunc(string(names), isNUL)) {
		fmt.Println(c)
	}
	return nil
}

func isNUL(r rune) bool { return r == 0 }
