package overlay

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"
)

// placeholderHomes are what distributions give to accounts without a home.
var placeholderHomes = []string{"/", "/bin", "/sbin", "/usr/bin", "/usr/sbin"}

// HomeOf returns the home directory of a user of the image in a local directory, or "" if the image has no files
// there. The user is a name or an ID, which ":GROUP" may follow; "" means root.
func HomeOf(image, user string) string {
	d := NewDraft(image)
	user, _, _ = strings.Cut(user, ":")
	home := filepath.Clean(listedHome(d.read(passwdPath), cmp.Or(user, "0")))
	if !filepath.IsAbs(home) || !utf8.ValidString(home) {
		return ""
	}
	target, err := d.Resolve(home)
	if err != nil || slices.Contains(placeholderHomes, target) {
		return ""
	}
	if mode, _ := d.mode(target); !mode.IsDir() || d.IsVacant(target) {
		return ""
	}
	return home
}

// listedHome returns the home in the first line that has a name or an ID, or "".
func listedHome(users []byte, user string) string {
	for line := range strings.Lines(string(users)) {
		fields := strings.Split(strings.TrimSpace(line), ":")
		if len(fields) <= homeField || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if fields[0] == user || fields[idField] == user {
			return fields[homeField]
		}
	}
	return ""
}
