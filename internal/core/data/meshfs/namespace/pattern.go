package namespace

import "strings"

// EscapeBrackets escapes the brackets in the elements of a pattern that contain no * or ?. Browsers name files
// "photo [1].jpg", and a command that destroys data must never take that for "photo 1.jpg".
func EscapeBrackets(pattern string) string {
	parts := strings.Split(pattern, "/")
	for i, part := range parts {
		if !strings.ContainsAny(part, "*?") {
			parts[i] = strings.NewReplacer(`\`, `\\`, "[", `\[`).Replace(part)
		}
	}
	return strings.Join(parts, "/")
}
