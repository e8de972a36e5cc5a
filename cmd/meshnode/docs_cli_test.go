package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// CheckCommandLine returns an error if the arguments of a meshnode command name an unknown
// subcommand or flag. It runs nothing and accepts any value, so placeholders are allowed.
// It is exported for the documentation tests in package main_test.
func CheckCommandLine(args []string) error {
	root := newRoot(&app{})
	root.InitDefaultCompletionCmd()
	cmd, rest, err := root.Find(args)
	if err != nil {
		return err
	}
	if cmd.DisableFlagParsing { // streaming parses Hadoop's options itself and lists them in its help
		for _, arg := range rest {
			if hadoopOption.MatchString(arg) && arg != "--help" && !strings.Contains(cmd.UsageString(), "\n  "+arg+" ") {
				return fmt.Errorf("unknown option %s", arg)
			}
		}
		return nil
	}
	cmd.InitDefaultHelpFlag() // also merges the inherited flags
	if err := cmd.Flags().ParseAll(rest, func(*pflag.Flag, string) error { return nil }); err != nil {
		return err
	}
	if cmd.Name() == "invite" && cmd.ArgsLenAtDash() == 0 {
		return CheckCommandLine(append([]string{"start"}, cmd.Flags().Args()...))
	}
	if extra := cmd.Flags().Args(); cmd.HasSubCommands() && len(extra) > 0 {
		return fmt.Errorf("unknown command %q for %q", extra[0], cmd.CommandPath())
	}
	return nil
}

var hadoopOption = regexp.MustCompile(`^--?[A-Za-z-]+$`)

func TestCheckCommandLine(t *testing.T) {
	for line, valid := range map[string]bool{
		"--dir d job result JOB --out x": true,
		"each -k grep --color x ::: a":   true,
		"streaming -input a -output b":   true,
		"frobnicate":                     false,
		"job frobnicate":                 false,
		"start --frobnicate":             false,
		"start --name":                   false,
		"each --frobnicate true":         false,
		"streaming -frobnicate a":        false,
	} {
		if err := CheckCommandLine(strings.Fields(line)); (err == nil) != valid {
			t.Errorf("meshnode %s: got error %v, want valid = %v", line, err, valid)
		}
	}
}
