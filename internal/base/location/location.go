// Package location tells URLs from local paths, wherever a user names an input or an output.
//
// A name is a URL if it starts with a scheme and "://". That does not depend on what is on the disk, so a
// mistyped URL never becomes a directory. A local file with such a name is reachable as ./x://y.
//
// The functions are safe for concurrent use.
package location

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// schemeSyntax is that of RFC 3986.
var schemeSyntax = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]*)://`)

// Scheme returns the scheme of a URL in lower case, or "" if name is not a URL.
func Scheme(name string) string {
	match := schemeSyntax.FindStringSubmatch(name)
	if match == nil {
		return ""
	}
	return strings.ToLower(match[1])
}

// Redact returns a URL without the parts that may hold credentials: the user, the password, the query and
// the fragment. It returns any other name unchanged.
func Redact(name string) string {
	if Scheme(name) == "" {
		return name
	}
	scheme, rest, _ := strings.Cut(name, "://")
	if hasUser(rest) {
		rest = rest[strings.LastIndexByte(rest, '@')+1:]
	}
	if end := strings.IndexAny(rest, "?#"); end >= 0 {
		rest = rest[:end]
	}
	return scheme + "://" + rest
}

// hostSyntax matches a host and an optional port, up to the character that ends them.
var hostSyntax = regexp.MustCompile(`^(\[[^]]*]|[^:@/?#]*)(:\d*)?([/?#]|$)`)

// hasUser reports whether the part of a URL after "://" starts with a user. People paste passwords
// without escaping their slashes, so the first slash need not end the password.
func hasUser(rest string) bool {
	return strings.Contains(rest, "@") && !hostSyntax.MatchString(rest)
}

// Check returns an error if name is a URL with a scheme other than the accepted ones.
func Check(name string, accepted ...string) error {
	scheme := Scheme(name)
	if scheme == "" || slices.Contains(accepted, scheme) {
		return nil
	}
	instead := "use a local path"
	if len(accepted) > 0 {
		instead += " or " + strings.Join(accepted, "://, ") + "://"
	}
	return fmt.Errorf("%q: %s:// URLs are not supported here; %s (a local name like this one needs ./ before it)",
		Redact(name), scheme, instead)
}
