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
	// braced matches what may be meant as the replacement string of a column. A dollar sign makes it a variable.
	braced = regexp.MustCompile(`(\$?)\{([^{}/]+?)(?:\.|/|//|/\.)?\}`)
	// plainName matches what is probably meant so, even if nothing in the table resembles it.
	plainName = regexp.MustCompile(`^\pL[\pL\pN_-]*$`)
	// numberedColumn matches the replacement string of a column.
	numberedColumn = regexp.MustCompile(`\{-?\d+[./]*\}`)
	// awkActions are the words that mean something else in braces.
	awkActions = []string{"print", "next", "exit", "getline", "nextfile", "break", "continue"}
)

// CheckNames compares a template with the header. It fails if the table shows that the template means a column which
// it would not get, and returns warnings for what is only doubtful. Whole is as in Syntax.
func (t *Table) CheckNames(template, whole string) (warnings []string, err error) {
	if len(t.Names) == 0 {
		return nil, nil
	}
	numbered, err := numberColumns(template, t.Names)
	if err != nil {
		return nil, err
	}
	for _, match := range braced.FindAllStringSubmatch(numbered, -1) {
		name := match[2]
		isReplaced := match[0] == whole || replacement.MatchString(match[0])
		if match[1] != "" || isReplaced || slices.Contains(awkActions, name) {
			continue
		}
		if err := t.checkName(name, template, numberedColumn.MatchString(numbered)); err != nil {
			return nil, err
		}
		warning := fmt.Sprintf("{%s} is not a column, and stays in the command as it is; the columns are %.200q",
			name, strings.Join(t.Names, ", "))
		if plainName.MatchString(name) && !slices.Contains(warnings, warning) {
			warnings = append(warnings, warning)
		}
	}

	switch usesNames := numbered != template; {
	case t.misfit != nil && usesNames:
		return nil, t.misfit
	case t.misfit != nil:
		warnings = append(warnings, t.misfit.Error())
	}
	return warnings, nil
}

// checkName fails if a name that is no column is meant as one.
func (t *Table) checkName(name, template string, usesColumns bool) error {
	resembles := func(other string) bool { return looseName(other) == looseName(name) && looseName(name) != "" }
	if at := slices.IndexFunc(t.Names, resembles); at >= 0 && !namesColumn(template, t.Names[at]) {
		return fmt.Errorf("{%s} is not a column, because the header spells it %q", name, t.Names[at])
	}
	first := t.Records[:min(len(t.Records), maxTitleRows)]
	if !usesColumns && slices.ContainsFunc(first, func(r Record) bool { return slices.ContainsFunc(r, resembles) }) {
		return fmt.Errorf("{%s} is not a column, because the first line is not the header; remove the lines above that", name)
	}
	return nil
}

var nameFillers = strings.NewReplacer(" ", "", "_", "", "-", "", "\u00a0", "", "#", "")

// looseName ignores the ways in which people spell one name.
func looseName(name string) string { return nameFillers.Replace(strings.ToLower(name)) }
