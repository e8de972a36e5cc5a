package history

import (
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	for events, want := range map[string]string{
		"a a a":       "",
		"a b":         "without a conflict",
		"a b a|b":     "",
		"a b|c":       "does not list",
		"a a|a":       "do not all differ",
		"a a|b =b b":  "",
		"a a|b =b a":  "was chosen",
		"a|b|c c =a ": "",
	} {
		var h History
		for event := range strings.FieldsSeq(events) {
			if chosen, isChoice := strings.CutPrefix(event, "="); isChoice {
				h.Chose("job", chosen)
			} else if values := strings.Split(event, "|"); len(values) > 1 {
				h.Conflict("job", "client", values)
			} else {
				h.Told("job", "client", event)
			}
		}
		if err := h.Check(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", events, err, want)
		}
	}
}
