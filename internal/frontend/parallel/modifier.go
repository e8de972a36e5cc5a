package parallel

import "strings"

// modifiers maps the suffix of a replacement string to the part of an argument that it selects.
// None of them cleans the path: a/../b stays as typed.
var modifiers = map[string]func(string) string{
	"":   verbatim,
	".":  withoutExtension,
	"/":  baseName,
	"//": dirName,
	"/.": func(s string) string { return withoutExtension(baseName(s)) },
}

func withoutExtension(s string) string {
	if dot := strings.LastIndexByte(s, '.'); dot > strings.LastIndexByte(s, '/') {
		return s[:dot]
	}
	return s
}

func baseName(s string) string { return s[strings.LastIndexByte(s, '/')+1:] }

// dirName behaves like dirname(1).
func dirName(s string) string {
	trimmed := strings.TrimRight(s, "/")
	if dir := strings.TrimRight(trimmed[:strings.LastIndexByte(trimmed, '/')+1], "/"); dir != "" {
		return dir
	}
	if strings.HasPrefix(s, "/") {
		return "/"
	}
	return "."
}
