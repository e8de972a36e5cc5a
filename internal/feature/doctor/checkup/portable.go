package checkup

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
)

// portables reports what depends on the portable nodes, and why. The actors are those whose majority needs one.
func portables(e api.Exposure, actors []string) (out []Finding) {
	const check = "portable"
	if e.Members == 0 {
		return nil
	}
	text := count(e.Members, "portable node") + ": " + e.Text()
	switch {
	case e.AtRisk():
		out = append(out, problem(check, Warn, text, e.Hint()))
	case e.Incomplete:
		out = append(out, problem(check, Warn, text, "keep them online, and run meshnode doctor again"))
	default:
		out = append(out, ok(check, "%s", text))
	}

	if len(e.Full) > 0 {
		text := "these stationary nodes are full, so new data skips them: " + firstFew(e.Full)
		out = append(out, problem(check, Warn, text, "see what takes their space with: meshnode df"))
	}
	if len(actors) > 0 {
		var quoted []string
		for _, name := range actors {
			quoted = append(quoted, fmt.Sprintf("%q", name))
		}
		text := "these durable actors cannot answer calls while the portable nodes are away, " +
			"because most of their replicas are there: " + firstFew(quoted)
		hint := "keep those nodes online; to move a node's replicas elsewhere, drain it (meshnode drain)"
		out = append(out, problem(check, Warn, text, hint))
	}
	return out
}
