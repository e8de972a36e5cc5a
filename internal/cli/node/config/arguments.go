package config

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commandLineOnly annotates the flags that are not keys of config.yaml.
const commandLineOnly = "meshnode_command_line_only"

// MarkCommandLineOnly keeps a flag from being set in config.yaml.
func MarkCommandLineOnly(flags *pflag.FlagSet, name string) {
	_ = flags.SetAnnotation(name, commandLineOnly, []string{"true"}) // fails only for an unknown flag
}

// IsSetting reports whether a flag of start is also a key of config.yaml.
func IsSetting(f *pflag.Flag) bool { return f.Name != "help" && f.Annotations[commandLineOnly] == nil }

// Argument is one occurrence of a flag on a command line.
type Argument struct {
	Name  string
	Value string // as the user typed it, since not every flag prints a value that it can parse
	Path  bool   // the flag is marked with cobra's MarkFlagFilename or MarkFlagDirname
}

// Arguments are the flags of a command line, which can be passed on to another process.
type Arguments []Argument

// ParseArguments returns the flags in a command line that flags has already accepted. It does not
// change their values.
func ParseArguments(flags *pflag.FlagSet, commandLine []string) (Arguments, error) {
	var args Arguments
	err := flags.ParseAll(commandLine, func(f *pflag.Flag, value string) error {
		_, file := f.Annotations[cobra.BashCompFilenameExt]
		_, dir := f.Annotations[cobra.BashCompSubdirsInDir]
		args = append(args, Argument{Name: f.Name, Value: value, Path: file || dir})
		return nil
	})
	return args, err
}

// Has reports whether any of the named flags is present.
func (args Arguments) Has(names ...string) bool { return len(args.Without(names...)) < len(args) }

// Without returns the arguments other than the named flags.
func (args Arguments) Without(names ...string) Arguments {
	return slices.DeleteFunc(slices.Clone(args), func(a Argument) bool { return slices.Contains(names, a.Name) })
}

// Absolute returns the arguments with absolute paths, for a process in another directory.
func (args Arguments) Absolute() (Arguments, error) {
	args = slices.Clone(args)
	for i, a := range args {
		if !a.Path {
			continue
		}
		path, err := filepath.Abs(a.Value)
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", a.Name, err)
		}
		args[i].Value = path
	}
	return args, nil
}

// Strings returns the arguments in the form --NAME=VALUE.
func (args Arguments) Strings() []string {
	out := make([]string, len(args))
	for i, a := range args {
		out[i] = "--" + a.Name + "=" + a.Value
	}
	return out
}
