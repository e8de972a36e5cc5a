package pythonenv

import (
	"regexp"
	"slices"
	"strings"
)

// pyproject is the text of a pyproject.toml. It answers the two questions that uv sync would, and uv pip does not:
// whether to install the project itself, and which groups. A wrong answer leaves an import to fail.
type pyproject string

var (
	tableHeader   = regexp.MustCompile(`(?m)^[ \t]*\[+[ \t]*([\w.-]+)[ \t]*\]+[ \t]*(#.*)?\r?$`)
	arrayKey      = regexp.MustCompile(`(?m)^[ \t]*["']?([\w.-]+)["']?[ \t]*=[ \t]*\[`)
	packageKey    = regexp.MustCompile(`(?m)^[ \t]*package[ \t]*=[ \t]*(true|false)`)
	defaultGroups = regexp.MustCompile(`(?m)^[ \t]*default-groups[ \t]*=[ \t]*(\[[^]]*\]|["']all["'])`)
	quoted        = regexp.MustCompile(`["']([\w.-]+)["']`)
)

// table returns the body of a table, and whether the file has it.
func (d pyproject) table(name string) (string, bool) {
	text := string(d)
	headers := tableHeader.FindAllStringSubmatchIndex(text, -1)
	for i, at := range headers {
		if text[at[2]:at[3]] != name {
			continue
		}
		if i+1 < len(headers) {
			return text[at[1]:headers[i+1][0]], true
		}
		return text[at[1]:], true
	}
	return "", false
}

// isPackage reports whether uv would install the project itself.
func (d pyproject) isPackage() bool {
	settings, _ := d.table("tool.uv")
	if match := packageKey.FindStringSubmatch(settings); match != nil {
		return match[1] == "true"
	}
	_, builds := d.table("build-system")
	return builds
}

// spellOut returns flags of uv sync as those of uv pip, which has neither default groups nor --all-groups.
func (d pyproject) spellOut(selection []string) (flags []string) {
	declared, _ := d.table("dependency-groups")
	settings, _ := d.table("tool.uv")
	groups := submatches(arrayKey, declared)
	if slices.Contains(submatches(arrayKey, settings), "dev-dependencies") && !slices.Contains(groups, "dev") {
		groups = append(groups, "dev")
	}

	defaults := []string{"dev"}
	if match := defaultGroups.FindStringSubmatch(settings); match != nil && strings.HasPrefix(match[1], "[") {
		defaults = submatches(quoted, match[1])
	} else if match != nil {
		defaults = groups
	}
	for _, group := range groups {
		if slices.Contains(defaults, group) || slices.Contains(selection, "--all-groups") {
			flags = append(flags, "--group="+group)
		}
	}
	for _, flag := range selection {
		if flag != "--all-groups" {
			flags = append(flags, flag)
		}
	}
	return flags
}

func submatches(pattern *regexp.Regexp, text string) (found []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}
