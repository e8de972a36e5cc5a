package help

import (
	"strings"

	"github.com/spf13/cobra"
)

// Group is a heading with the flags or commands that appear below it.
type Group struct {
	Title string
	Names string // separated by spaces, in the order in which they appear
}

// A command stores its groups in these annotations, as one line "TITLE\tNAMES" for each.
const (
	flagsKey    = "help-flags"
	featuredKey = "help-featured"
)

// GroupFlags divides the flags of cmd into groups. The flags may be added later.
func GroupFlags(cmd *cobra.Command, groups ...Group) { store(cmd, flagsKey, groups) }

// FlagGroups returns the groups of [GroupFlags].
func FlagGroups(cmd *cobra.Command) []Group { return load(cmd, flagsKey) }

// Feature selects the subcommands that the help of cmd lists. Unlike hidden commands, the others
// still complete in a shell, and [Index] lists them.
func Feature(cmd *cobra.Command, groups ...Group) { store(cmd, featuredKey, groups) }

// Featured returns the groups of [Feature].
func Featured(cmd *cobra.Command) []Group { return load(cmd, featuredKey) }

func store(cmd *cobra.Command, key string, groups []Group) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	var lines strings.Builder
	for _, g := range groups {
		lines.WriteString(g.Title + "\t" + g.Names + "\n")
	}
	cmd.Annotations[key] = lines.String()
}

func load(cmd *cobra.Command, key string) []Group {
	var groups []Group
	for line := range strings.Lines(cmd.Annotations[key]) {
		title, names, _ := strings.Cut(strings.TrimSpace(line), "\t")
		groups = append(groups, Group{title, names})
	}
	return groups
}
