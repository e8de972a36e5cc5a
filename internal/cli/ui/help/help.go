// Package help prints the help of a cobra command: its description, usage, examples, subcommands
// and flags. Long lists are divided into groups, which cobra cannot do for flags.
//
// Like cobra's own methods, its functions must not be called concurrently for one tree of commands.
package help

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// Page returns the help of a command. Of its subcommands, it lists only those of [Feature], if that
// was called.
func Page(cmd *cobra.Command, style Style) string {
	p := &page{Style: style}
	p.paragraphs(cmp.Or(cmd.Long, cmd.Short+"."))
	p.block("Usage", usage(cmd))
	if len(cmd.Aliases) > 0 {
		p.block("Aliases", strings.Join(cmd.Aliases, ", "))
	}
	if cmd.Example != "" {
		p.block("Examples", cmd.Example)
	}
	featured := featuredCommands(cmd)
	if featured != nil {
		p.lists(featured)
	} else {
		p.lists(allCommands(cmd))
	}
	p.lists(flagLists(cmd))
	if cmd.HasAvailableSubCommands() {
		p.paragraphs(moreHelp(cmd))
	}
	if featured != nil {
		fmt.Fprintf(p, "List all commands with: %s help --all\n", cmd.CommandPath())
	}
	return p.String()
}

// Index returns the list of all subcommands of cmd.
func Index(cmd *cobra.Command, style Style) string {
	p := &page{Style: style}
	p.lists(allCommands(cmd))
	p.paragraphs(moreHelp(cmd))
	return p.String()
}

func moreHelp(cmd *cobra.Command) string {
	return fmt.Sprintf("Learn about a command with: %s COMMAND --help", cmd.CommandPath())
}

// usage returns the forms in which a command is called, one on each line.
func usage(cmd *cobra.Command) string {
	if !cmd.HasAvailableSubCommands() {
		return cmd.UseLine()
	}
	withSubcommand := cmd.CommandPath() + " COMMAND [flags]"
	if cmd.Use == cmd.Name() { // it only contains others
		return withSubcommand
	}
	return cmd.UseLine() + "\n" + withSubcommand
}

// Subcommands returns those subcommands of cmd that a user is meant to type.
func Subcommands(cmd *cobra.Command) []*cobra.Command {
	var visible []*cobra.Command
	for _, child := range cmd.Commands() {
		if !child.Hidden { // IsAvailableCommand would omit the help command
			visible = append(visible, child)
		}
	}
	return visible
}

// allCommands lists the subcommands of cmd by their cobra groups.
func allCommands(cmd *cobra.Command) []list {
	groups := append([]*cobra.Group{{Title: "Commands"}}, cmd.Groups()...)
	var lists []list
	for _, group := range groups {
		l := list{title: group.Title}
		for _, child := range Subcommands(cmd) {
			if child.GroupID == group.ID {
				l.add(child.Name(), child.Short)
			}
		}
		lists = append(lists, l)
	}
	return lists
}

// featuredCommands lists the subcommands of [Feature], or returns nil if cmd has none.
func featuredCommands(cmd *cobra.Command) []list {
	summaries := map[string]string{}
	for _, child := range Subcommands(cmd) {
		summaries[child.Name()] = child.Short
	}
	var lists []list
	for _, group := range Featured(cmd) {
		l := list{title: group.Title}
		for name := range strings.FieldsSeq(group.Names) {
			l.add(name, summaries[name])
		}
		lists = append(lists, l)
	}
	return lists
}

func flagLists(cmd *cobra.Command) []list {
	var lists []list
	for _, section := range append(Flags(cmd), Section{"Global flags", globalFlags(cmd)}) {
		l := list{title: section.Title}
		for _, f := range section.Flags {
			indent := ""
			if f.Shorthand == "" { // aligns the long names
				indent = "    "
			}
			l.add(indent+Syntax(f), Describe(f))
		}
		lists = append(lists, l)
	}
	return lists
}
