package parallel

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/csvfile"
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
	// cellBorder matches what may lie between two names of a header.
	cellBorder = regexp.MustCompile(`[,;|\t"]`)
	// awkActions are the words that mean something else in braces.
	awkActions = []string{"print", "next", "exit", "getline", "nextfile", "break", "continue"}
)

// CheckNames compares a template with the header. It fails if the table shows that the template means a column which
// it would not get, and returns warnings for what is only doubtful. Whole is as in Syntax.
//
// As in job files, case matters only if it tells columns apart, so a name in t may take the template's case.
func (t *Table) CheckNames(template, whole string) (warnings []string, err error) {
	if len(t.Names) == 0 {
		return nil, nil
	}
	t.matchCase(template, whole)
	numbered, err := numberColumns(template, t.Names)
	if err != nil {
		return nil, err
	}
	for _, match := range braced.FindAllStringSubmatch(numbered, -1) {
		name := match[2]
		if !mayBeColumn(match, whole) {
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
	if t.misfit != nil {
		return nil, t.misfit
	}
	return warnings, nil
}

// matchCase renames each column that a template names only in another case.
func (t *Table) matchCase(template, whole string) {
	for _, match := range braced.FindAllStringSubmatch(template, -1) {
		name := match[2]
		if !mayBeColumn(match, whole) || name != strings.TrimSpace(name) {
			continue
		}
		at, err := csvfile.Select(t.Names, []string{name})
		if err == nil && !namesColumn(template, strings.TrimSpace(t.Names[at[0]])) {
			t.Names[at[0]] = name
		}
	}
}

// mayBeColumn reports whether a match of braced has no other meaning.
func mayBeColumn(match []string, whole string) bool {
	isReplaced := match[0] == whole || replacement.MatchString(match[0])
	return match[1] == "" && !isReplaced && !slices.Contains(awkActions, match[2])
}

// checkName fails if a name that is no column is meant as one.
func (t *Table) checkName(name, template string, usesColumns bool) error {
	resembles := func(other string) bool { return looseName(other) == looseName(name) && looseName(name) != "" }
	if at := slices.IndexFunc(t.Names, resembles); at >= 0 && !namesColumn(template, t.Names[at]) {
		return fmt.Errorf("{%s} is not a column, because the header spells it %q", name, t.Names[at])
	}
	first := t.Records[:min(len(t.Records), maxTitleRows)]
	hasName := func(r Record) bool { // a title also hides the separator, so a value may be a whole line
		return slices.ContainsFunc(r, resembles) || slices.ContainsFunc(cellBorder.Split(strings.Join(r, ","), -1), resembles)
	}
	if !usesColumns && slices.ContainsFunc(first, hasName) {
		return fmt.Errorf("{%s} is not a column, because the first line is not the header; remove the lines above that", name)
	}
	return nil
}

var nameFillers = strings.NewReplacer(" ", "", "_", "", "-", "", "\u00a0", "", "#", "")

// looseName ignores the ways in which people spell one name.
func looseName(name string) string { return nameFillers.Replace(strings.ToLower(name)) }
