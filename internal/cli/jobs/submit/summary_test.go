package submit

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
)

func TestSpreadHint(t *testing.T) {
	for name, c := range map[string]struct {
		file api.FileInfo
		want bool
	}{
		"fewer copies than workers": {api.FileInfo{Copies: 1}, true},
		"a copy on every worker":    {api.FileInfo{Copies: 2}, false},
		"already spread":            {api.FileInfo{Copies: 1, Spread: true}, false},
	} {
		peers := []api.Peer{{State: api.Alive, Slots: 2}, {State: api.Alive, Slots: 1}, {State: api.Alive}, {Slots: 4}}
		if hint := spreadHint(c.file, peers); strings.Contains(hint, "--spread") != c.want {
			t.Errorf("%s: the hint is %q", name, hint)
		}
	}
}
