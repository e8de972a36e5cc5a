package flagvalue

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/base/spelling"
)

// volumeFlags are those with which Docker and Apptainer show a directory.
var volumeFlags = []string{"-v", "--volume", "-B", "--bind"}

// Explain rewords a flag parsing error, and suggests a similar flag for an unknown one.
func Explain(cmd *cobra.Command, err error) error {
	if slices.Contains(volumeFlags, Unknown(err)) && cmd.Flags().Lookup("mount") != nil {
		return fmt.Errorf("%w; --mount mesh:/PATH:/TARGET shows a directory of the shared tree, and local files are sent instead", err)
	}
	if near := similarFlag(cmd, err); near != "" {
		return fmt.Errorf("%w; did you mean --%s?", err, near)
	}
	return err
}

// Unknown returns the flag that a parsing error reports as unknown, as --NAME or -N, or else "".
func Unknown(err error) string {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	switch {
	case !ok:
		return ""
	case unknown.GetSpecifiedShortnames() != "":
		return "-" + unknown.GetSpecifiedName()
	}
	return "--" + unknown.GetSpecifiedName()
}

// flagName matches the start of a word that could be a long flag.
var flagName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]+`)

// similarFlag returns the flag of cmd that is most like the unknown one in err, or "". That may be
// --NAME, or -NAME with a missing dash.
func similarFlag(cmd *cobra.Command, err error) string {
	word := ""
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		word = strings.ToLower(flagName.FindString(cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName())))
	}
	if word == "" {
		return ""
	}
	near, least := "", 0
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		away, begin := spelling.Distance(word, f.Name), commonPrefix(word, f.Name)
		const fragment = 3 // the shortest that means something
		contains := func(whole, part string) bool { return len(part) >= fragment && strings.Contains(whole, part) }
		overlaps := contains(f.Name, word) || contains(word, f.Name) || begin > fragment
		misspelled := away <= max(1, len(word)/fragment)
		if f.Hidden || !overlaps && !misspelled {
			return
		}
		if score := 2*away - begin; near == "" || score < least {
			near, least = f.Name, score
		}
	})
	return near
}

// commonPrefix returns the length of the common prefix of a and b.
func commonPrefix(a, b string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
