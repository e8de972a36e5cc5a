package command

import (
	"strings"
	"testing"
)

func TestMissingLocalesAreReplacedAndNamed(t *testing.T) {
	own := func() []string { return []string{"c", "de_de.utf8"} }
	for _, c := range []struct {
		env, want string
		warnings  int
	}{
		{"LANG=de_DE.UTF-8 LC_ALL=C X=en_US.UTF-8", "LANG=de_DE.UTF-8 LC_ALL=C X=en_US.UTF-8", 0},
		{"LANG=en_US.UTF-8 LC_TIME=fr_FR", "LANG=C.UTF-8 LC_TIME=C", 2},
		{"LANG=en_US.UTF-8 LOCPATH=/x", "LANG=en_US.UTF-8 LOCPATH=/x", 0},
	} {
		env, warnings := withOwnLocales(strings.Fields(c.env), own)
		if got := strings.Join(env, " "); got != c.want || len(warnings) != c.warnings {
			t.Errorf("%s: got %s and %q, want %s and %d warnings", c.env, got, warnings, c.want, c.warnings)
		}
	}
}
