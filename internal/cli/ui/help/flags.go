package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Ungrouped is the title of the flags that are in no group.
const Ungrouped = "Flags"

// Section is a group with its visible flags, of which it has at least one.
type Section struct {
	Title string
	Flags []*pflag.Flag
}

// Flags returns the visible flags of cmd by group, without those that every command has.
func Flags(cmd *cobra.Command) []Section {
	own := cmd.LocalNonPersistentFlags()
	listed := map[string]bool{"help": true}
	var sections []Section
	add := func(title string, flags []*pflag.Flag) {
		flags = slices.DeleteFunc(flags, func(f *pflag.Flag) bool { return f == nil || f.Hidden || listed[f.Name] })
		for _, f := range flags {
			listed[f.Name] = true
		}
		if len(flags) > 0 {
			sections = append(sections, Section{title, flags})
		}
	}
	for _, group := range FlagGroups(cmd) {
		var flags []*pflag.Flag
		for name := range strings.FieldsSeq(group.Names) {
			flags = append(flags, own.Lookup(name))
		}
		add(group.Title, flags)
	}
	var rest []*pflag.Flag
	cmd.Flags().VisitAll(func(f *pflag.Flag) { rest = append(rest, own.Lookup(f.Name)) })
	add(Ungrouped, rest)
	return sections
}

// globalFlags returns the flags that every command has.
func globalFlags(cmd *cobra.Command) []*pflag.Flag {
	var flags []*pflag.Flag
	cmd.Root().PersistentFlags().VisitAll(func(f *pflag.Flag) { flags = append(flags, f) })
	if f := cmd.Flags().Lookup("help"); f != nil {
		flags = append(flags, f)
	}
	return flags
}

// Syntax returns how a flag is written, such as "-j, --jobs N". As in pflag, a word in backquotes
// in its usage names the value.
func Syntax(f *pflag.Flag) string {
	text := "--" + f.Name
	if f.Shorthand != "" {
		text = "-" + f.Shorthand + ", " + text
	}
	value, _ := pflag.UnquoteUsage(f)
	value = strings.TrimSuffix(value, "Array") // the usage says that it may be repeated
	switch {
	case value == "":
		return text
	case f.NoOptDefVal != "":
		return text + "[=" + value + "]"
	}
	return text + " " + value
}

// Describe returns a flag's usage and its default.
func Describe(f *pflag.Flag) string {
	_, text := pflag.UnquoteUsage(f)
	switch {
	case slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue):
		return text
	case f.Value.Type() == "string":
		return fmt.Sprintf("%s (default %q)", text, f.DefValue)
	}
	return fmt.Sprintf("%s (default %s)", text, f.DefValue)
}
