package shellcmd

import "slices"

// DefaultLocale is that of a command whose job sets none, so that tools such as sort agree on every node.
const DefaultLocale = "LANG=C.UTF-8"

var localeVars = []string{"LANG", "LC_ALL", "LC_COLLATE", "LC_CTYPE", "LC_MESSAGES", "LC_MONETARY", "LC_NUMERIC", "LC_TIME"}

// IsLocaleVar reports whether a variable names a locale, as POSIX defines.
func IsLocaleVar(name string) bool { return slices.Contains(localeVars, name) }
