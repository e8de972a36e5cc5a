package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/ui/help"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

var updateReference = flag.Bool("update-reference", false, "regenerate the pages in docs/reference instead of checking them")

const (
	commandsPage      = "../../docs/reference/commands.md"
	configurationPage = "../../docs/reference/configuration.md"
	// commandNotes holds the introduction of commandsPage and the details that are too long for
	// --help. Each "## COMMAND" section is added to that command's description.
	commandNotes = "testdata/commands.notes"
	regenerate   = "go test ./cmd/meshnode -run TestReferenceIsCurrent -update-reference"
)

// allCommands returns cmd and all commands below it, in the order of the help.
func allCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, child := range cmd.Commands() {
		all = append(all, allCommands(child)...)
	}
	return all
}

// TestHelpIsShort checks that each help page reaches its usage line quickly and has an example.
func TestHelpIsShort(t *testing.T) {
	const maxLines = 12
	for _, cmd := range allCommands(newRoot(&app{})) {
		t.Run(cmd.CommandPath(), func(t *testing.T) {
			var page strings.Builder
			cmd.SetOut(&page)
			if err := cmd.Help(); err != nil {
				t.Fatal(err)
			}
			intro, _, found := strings.Cut(page.String(), "Usage:\n")
			if n := strings.Count(intro, "\n"); !found || n > maxLines {
				t.Errorf("%d lines precede the usage, want at most %d; move details to %s", n, maxLines, commandNotes)
			}
			if cmd.Short == "" || cmd.Example == "" {
				t.Error("the summary or the examples are missing")
			}
		})
	}
}

// TestReferenceIsCurrent checks that the generated pages match the command tree.
func TestReferenceIsCurrent(t *testing.T) {
	t.Setenv("PARALLEL_SHELL", "") // it is the default of a flag
	root := newRoot(&app{})
	for page, want := range map[string]string{
		commandsPage:      commandReference(t, root),
		configurationPage: configurationReference(t, root),
	} {
		if *updateReference {
			if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if readText(t, page) != want {
			t.Errorf("%s is out of date; run: %s", filepath.Base(page), regenerate)
		}
	}
}

// TestVariablesAreDocumented checks that the reference lists each environment variable that the
// command line reads.
func TestVariablesAreDocumented(t *testing.T) {
	own, _ := filepath.Glob("*.go") // the patterns are valid
	below, _ := filepath.Glob("../../internal/cli/*/*.go")
	nested, _ := filepath.Glob("../../internal/cli/*/*/*.go")
	getenv := regexp.MustCompile(`os\.(?:Getenv|LookupEnv)\("(\w+)"\)`)
	names := []string{localapi.DirVariable}
	for _, file := range slices.Concat(own, below, nested) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, m := range getenv.FindAllStringSubmatch(readText(t, file), -1) {
			names = append(names, m[1])
		}
	}
	if len(names) == 1 {
		t.Fatal("found no variables in the source")
	}
	page := readText(t, configurationPage)
	for _, name := range names {
		if !strings.Contains(page, "`"+name+"`") {
			t.Errorf("%s does not list %s", filepath.Base(configurationPage), name)
		}
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// commandReference renders commandsPage.
func commandReference(t *testing.T, root *cobra.Command) string {
	sections := strings.Split(readText(t, commandNotes), "\n## meshnode ")
	notes := map[string]string{}
	for _, section := range sections[1:] {
		name, text, _ := strings.Cut(section, "\n")
		notes["meshnode "+name] = strings.TrimSpace(text)
	}

	var index, body strings.Builder
	for _, group := range root.Groups() {
		var links []string
		fmt.Fprintf(&body, "\n## %s\n", group.ID)
		for _, top := range root.Commands() {
			if top.GroupID != group.ID {
				continue
			}
			if slices.ContainsFunc(shortForms(&app{}), func(c *cobra.Command) bool { return c.Name() == top.Name() }) {
				links = append(links, fmt.Sprintf("[%s](#meshnode-fs-%[1]s)", top.Name()))
				continue
			}
			links = append(links, fmt.Sprintf("[%s](#meshnode-%[1]s)", top.Name()))
			for _, cmd := range allCommands(top) {
				writeCommand(&body, cmd, notes[cmd.CommandPath()])
				delete(notes, cmd.CommandPath())
			}
		}
		fmt.Fprintf(&index, "| %s | %s |\n", group.ID, strings.Join(links, ", "))
	}
	for name := range notes {
		t.Errorf("%s describes the unknown command %q", commandNotes, name)
	}
	return fmt.Sprintf("<!-- Generated from the commands' help and cmd/meshnode/%s. To update it, run:\n%s -->\n\n%s\n| Task | Commands |\n|---|---|\n%s%s",
		commandNotes, regenerate, sections[0], &index, &body)
}

func writeCommand(b *strings.Builder, cmd *cobra.Command, note string) {
	fmt.Fprintf(b, "\n### %s\n\n", cmd.CommandPath())
	for paragraph := range strings.SplitSeq(cmp.Or(cmd.Long, cmd.Short+"."), "\n\n") {
		if strings.Contains("\n"+paragraph, "\n  ") { // indented lines are aligned by hand
			fmt.Fprintf(b, "```text\n%s\n```\n\n", strings.Trim(paragraph, "\n"))
		} else {
			fmt.Fprintf(b, "%s\n\n", escapeMarkdown(paragraph))
		}
	}
	if note != "" {
		fmt.Fprintf(b, "%s\n\n", note)
	}
	if len(cmd.Aliases) > 0 {
		fmt.Fprintf(b, "Alias: `%s`\n\n", strings.Join(cmd.Aliases, "`, `"))
	}
	if cmd.Use != cmd.Name() {
		fmt.Fprintf(b, "```text\n%s %s\n```\n\n", cmd.Parent().CommandPath(), cmd.Use)
	}
	writeExamples(b, cmd.Example)

	for _, section := range help.Flags(cmd) {
		fmt.Fprintf(b, "\n| %s | Description |\n|---|---|\n", section.Title)
		for _, f := range section.Flags {
			fmt.Fprintf(b, "| `%s` | %s |\n", strings.ReplaceAll(help.Syntax(f), "|", `\|`), describeFlag(f))
		}
	}
}

// exampleGroup matches comment lines and the commands below them.
var exampleGroup = regexp.MustCompile(`(?m)((?:^# .*\n)*)((?:^(?:[^#\n].*)?\n)+)`)

// writeExamples prints the comments of examples as text between shell blocks, because # starts no
// comment at the prompt of zsh.
func writeExamples(b *strings.Builder, examples string) {
	for i, group := range exampleGroup.FindAllStringSubmatch(examples+"\n", -1) {
		if i > 0 {
			b.WriteString("\n")
		}
		if comments := group[1]; comments != "" {
			for line := range strings.Lines(comments) {
				b.WriteString(escapeMarkdown(strings.TrimPrefix(line, "# ")))
			}
			b.WriteString("\n")
		}
		fmt.Fprintf(b, "```sh\n%s\n```\n", strings.TrimSpace(group[2]))
	}
}

// configurationReference returns configurationPage with its table of keys regenerated. The rest
// of that page is written by hand.
func configurationReference(t *testing.T, root *cobra.Command) string {
	const begin, end = "<!-- begin generated keys -->\n", "<!-- end generated keys -->\n"
	before, rest, _ := strings.Cut(readText(t, configurationPage), begin)
	_, after, found := strings.Cut(rest, end)
	start, _, err := root.Find([]string{"start"})
	if !found || err != nil {
		t.Fatalf("the markers or the start command are missing: %v", err)
	}
	table := "| Key | Saved | Description |\n|---|---|---|\n"
	start.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if !config.IsSetting(f) {
			return
		}
		saved := "no"
		if slices.Contains(config.SavedFlags(), f.Name) {
			saved = "yes"
		}
		table += fmt.Sprintf("| `%s` | %s | %s |\n", f.Name, saved, describeFlag(f))
	})
	return before + begin + "\n" + table + "\n" + end + after
}

// SettingNames returns the keys of config.yaml, for the tests outside of this package.
func SettingNames() (names []string) {
	newStart(&app{}).LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if config.IsSetting(f) {
			names = append(names, f.Name)
		}
	})
	return names
}

// describeFlag returns a flag's usage and default as a table cell.
func describeFlag(f *pflag.Flag) string { return escapeMarkdown(help.Describe(f)) }

var escapeMarkdown = strings.NewReplacer(`\`, `\\`, "<", `\<`, "*", `\*`, "|", `\|`, "~", `\~`, "$", `\$`).Replace
