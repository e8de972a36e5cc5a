package command

import (
	"os/exec"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// ownLocales returns the normalized names of this machine's locales, or nil if it cannot list them.
var ownLocales = sync.OnceValue(func() []string {
	out, err := exec.Command("locale", "-a").Output()
	if err != nil {
		return nil
	}
	return strings.Fields(normalizeLocale(string(out)))
})

// normalizeLocale makes en_US.UTF-8 and en_US.utf8 equal.
func normalizeLocale(name string) string { return strings.ReplaceAll(strings.ToLower(name), "-", "") }

// withOwnLocales replaces each locale in a command's variables that the machine lacks, and returns a warning for it.
// Programs would silently fall back to C, which does not even know UTF-8.
func withOwnLocales(env []string, own func() []string) (_, warnings []string) {
	if _, hasOwn := shellcmd.LookupEnv(env, "LOCPATH"); hasOwn {
		return env, nil
	}
	for i, pair := range env {
		name, locale, _ := strings.Cut(pair, "=")
		isBuiltIn := slices.Contains([]string{"", "c", "posix", "c.utf8"}, normalizeLocale(locale))
		if !shellcmd.IsLocaleVar(name) || isBuiltIn {
			continue
		}
		if own() == nil || slices.Contains(own(), normalizeLocale(locale)) {
			continue
		}
		substitute := "C"
		if strings.Contains(normalizeLocale(locale), ".utf8") {
			substitute = "C.UTF-8"
		}
		env[i] = name + "=" + substitute
		warnings = append(warnings, "the node lacks the locale "+strings.ToValidUTF8(locale, "?")+", so the command used "+substitute+
			", which may sort and format differently; install it there, or choose with --env "+name+"="+substitute)
	}
	return env, warnings
}
