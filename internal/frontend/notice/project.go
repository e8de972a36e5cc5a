package notice

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/protocol"
)

// summaryText has one line for each part of a summary. The caches in the home matter only after a failure.
func summaryText(s pipeline.Summary) string {
	var lines []string
	for _, note := range s.Notes {
		lines = append(lines, termtext.Printable(note))
	}
	left := slices.DeleteFunc(slices.Clone(s.LeftOut), func(o protocol.Omission) bool { return o.Kind == protocol.OmitHome })
	if len(left) > 0 {
		line := "left out: " + termtext.Printable(overview.ListLeftOut(left))
		if overview.AllSendsMore(left) {
			line += "; --project=all sends ignored files and variables"
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n  ")
}

// commandWith returns the command line args with further flags, and without credentials.
func commandWith(args, flags []string) string {
	words := []string{"meshnode"}
	for i := 1; i < len(args); i++ {
		words = append(words, quoteArgument(redactArgument(args[i])))
		isSubcommand := !strings.HasPrefix(args[i], "-") && args[i-1] != "--dir"
		if isSubcommand {
			words = append(words, flags...)
			flags = nil
		}
	}
	return termtext.Printable(strings.Join(append(words, flags...), " "))
}

// quoteArgument leaves a word such as --project=all as it is.
func quoteArgument(word string) string {
	if name, value, assigns := strings.Cut(word, "="); assigns && name != "" {
		return shellword.Quote(name) + "=" + shellword.Quote(value)
	}
	return shellword.Quote(word)
}

func redactArgument(word string) string {
	name, value, assigns := strings.Cut(word, "=")
	switch {
	case location.IsRemote(word):
		return location.Redact(word)
	case assigns && secret.IsCredential(name+"="):
		return redactArgument(name) + "=***"
	case assigns:
		return redactArgument(name) + "=" + redactArgument(value)
	case secret.IsCredential("=" + word):
		return "***"
	}
	return word
}

// PrintPreview prints a line for each file and variable of a dry run.
func PrintPreview(w io.Writer, p pipeline.Preview) {
	line := func(kind, name, detail string) {
		fmt.Fprintf(w, "%-9s %s\n", kind, termtext.Printable(name+" ("+detail+")"))
	}
	for _, f := range p.Files {
		if f.Link != "" {
			line("link", f.Name, "to "+f.Link)
		} else {
			line("file", f.Name, quantity.FormatBytes(f.Size))
		}
	}
	for _, name := range p.Public {
		line("variable", name, "every member can read it")
	}
	for _, name := range p.Sealed {
		line("variable", name, "sealed")
	}
	for _, o := range p.LeftOut {
		for _, name := range o.Names {
			line("left out", name, overview.OmissionLabel(o.Kind))
		}
	}
}
