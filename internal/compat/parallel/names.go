package parallel

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// maxTitleRows is how many records are searched for the real header.
const maxTitleRows = 20

var (
	// namedColumn matches what looks like the replacement string of a column. A dollar sign makes it a variable.
	namedColumn = regexp.MustCompile(`(\$?)\{(\pL[\pL\pN_-]*)(?:\.|/|//|/\.)?\}`)
	// awkActions are the words that mean something else in braces.
	awkActions = []string{"print", "next", "exit", "getline", "nextfile", "break", "continue"}
)

// CheckNames looks in a template for names that are no columns, which would stay in it as they are. It fails if the
// table shows that one is meant as a column, and returns warnings for the others. Whole is as in Syntax.
func (t *Table) CheckNames(template, whole string) (warnings []string, err error) {
	if len(t.Names) == 0 {
		return nil, nil
	}
	numbered, err := numberColumns(template, t.Names)
	if err != nil {
		return nil, err
	}
	usesHeader := numbered != template
	for _, match := range namedColumn.FindAllStringSubmatch(numbered, -1) {
		name := match[2]
		if match[1] != "" || match[0] == whole || slices.Contains(awkActions, name) {
			continue
		}
		resembles := func(other string) bool { return looseName(other) == looseName(name) }
		if at := slices.IndexFunc(t.Names, resembles); at >= 0 {
			return nil, fmt.Errorf("{%s} is not a column, because the header spells it %q", name, t.Names[at])
		}
		first := t.Records[:min(len(t.Records), maxTitleRows)]
		if !usesHeader && slices.ContainsFunc(first, func(r Record) bool { return slices.ContainsFunc(r, resembles) }) {
			return nil, fmt.Errorf("{%s} is not a column, because the first line is not the header; remove the lines above that", name)
		}
		warning := fmt.Sprintf("{%s} is not a column, and stays in the command as it is; the columns are %.200q", name, strings.Join(t.Names, ", "))
		if !slices.Contains(warnings, warning) {
			warnings = append(warnings, warning)
		}
	}
	return warnings, nil
}

var nameFillers = strings.NewReplacer(" ", "", "_", "", "-", "", "\u00a0", "", "#", "")

// looseName ignores the ways in which people spell one name.
func looseName(name string) string { return nameFillers.Replace(strings.ToLower(name)) }
