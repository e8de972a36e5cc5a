package main

import (
	"strings"
	"testing"
)

// TestFileParametersExist keeps a renamed command or flag from losing its check.
func TestFileParametersExist(t *testing.T) {
	root := newRoot(&app{})
	for _, p := range fileParameters {
		for name := range strings.SplitSeq(p.commands, ",") {
			cmd, rest, err := root.Find(strings.Fields(name))
			if err != nil || len(rest) > 0 || cmd.Args == nil {
				t.Fatalf("%s is not a command that checks its arguments", name)
			}
			for flag := range strings.FieldsSeq(p.flags) {
				if cmd.Flags().Lookup(flag) == nil {
					t.Errorf("%s has no flag --%s", name, flag)
				}
			}
		}
	}
}
