package help

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// example returns a program with two commands, of which the first is featured and has groups.
func example() (root, bake *cobra.Command) {
	nothing := func(*cobra.Command, []string) {}
	root = &cobra.Command{Use: "oven", Short: "Cook food"}
	root.PersistentFlags().String("dir", "", "the `PATH` of the kitchen")
	bake = &cobra.Command{
		Use: "bake [flags] FOOD", Short: "Bake food", Example: "oven bake --heat 200 a-very-long-name-of-a-loaf-of-bread-with-seeds",
		Long: "Bake food until it is done,\nwhich depends on --heat and on its kind:\n  bread   one hour, or a little less than that if it is small",
		Run:  nothing,
	}
	f := bake.Flags()
	f.IntP("heat", "t", 180, "bake at this many `DEGREES`, which the oven reaches first")
	f.StringArray("add", nil, "add this")
	f.String("fan", "", "use the fan")
	f.Lookup("fan").NoOptDefVal = "fast"
	f.Bool("old", false, "has no effect")
	f.Lookup("old").Hidden = true
	GroupFlags(bake, Group{"Common flags", "heat add"}, Group{"Former flags", "old"})
	root.AddCommand(bake, &cobra.Command{Use: "clean", Short: "Clean up", Run: nothing}, &cobra.Command{Use: "secret", Hidden: true})
	Feature(root, Group{"Cook", "bake"})
	return root, bake
}

func TestPageOnATerminal(t *testing.T) {
	_, bake := example()
	const want = `Bake food until it is done, which depends on --heat and
on its kind:
  bread   one hour, or a little less than that if it is small

Usage:
  oven bake [flags] FOOD

Examples:
  oven bake --heat 200 a-very-long-name-of-a-loaf-of-bread-with-seeds

Common flags:
  -t, --heat DEGREES  bake at this many DEGREES, which
                      the oven reaches first (default
                      180)
      --add string    add this

Flags:
      --fan[=string]  use the fan

Global flags:
      --dir PATH      the PATH of the kitchen
`
	if got := Page(bake, Style{Width: 56}); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	if got := Page(bake, Style{Bold: true}); !strings.Contains(got, "\x1b[1mUsage:\x1b[0m\n") {
		t.Errorf("the headings are not bold: %q", got)
	}
}

func TestPageInAPipe(t *testing.T) {
	_, bake := example()
	got := Page(bake, StyleOf(&strings.Builder{}))
	if !strings.Contains(got, "DEGREES, which the oven reaches first (default 180)\n") || strings.Contains(got, "\x1b") {
		t.Errorf("a flag is wrapped, or the text is styled: %q", got)
	}
}

func TestIndexHasWhatThePageOmits(t *testing.T) {
	root, _ := example()
	if got := Page(root, Style{}); !strings.Contains(got, "Cook:\n  bake  Bake food\n\n") || strings.Contains(got, "clean") {
		t.Errorf("the page must list only the featured command:\n%s", got)
	}
	if got := Index(root, Style{}); !strings.HasPrefix(got, "Commands:\n  bake   Bake food\n  clean  Clean up\n\n") {
		t.Errorf("the index must list all visible commands:\n%s", got)
	}
}
