package parallel

import (
	"fmt"
	"strconv"
	"strings"
)

// numberColumns rewrites replacement strings that name a column, such as {size.}, to their
// positional form. The first of two columns with the same name wins.
func numberColumns(text string, names []string) (string, error) {
	var pairs []string
	for i, name := range names {
		_, err := strconv.Atoi(name)
		ambiguous := name == "" || err == nil && name != strconv.Itoa(i+1)
		for _, suffix := range []string{"", ".", "/", "//", "/."} {
			named := "{" + name + suffix + "}"
			if ambiguous && strings.Contains(text, named) {
				return "", fmt.Errorf("%s is ambiguous with --header, because column %d is named %q; rename the column", named, i+1, name)
			}
			pairs = append(pairs, named, "{"+strconv.Itoa(i+1)+suffix+"}")
		}
	}
	return strings.NewReplacer(pairs...).Replace(text), nil
}
