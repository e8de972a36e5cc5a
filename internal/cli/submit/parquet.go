package submit

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/protocol"
)

// warnParquet warns about files that are named like Parquet, but that built-in operations will read
// or write as lines. The user's own programs may handle any format.
func warnParquet(spec *api.JobSpec, out string, stderr io.Writer) {
	isParquet := func(name string) bool { return strings.HasSuffix(strings.ToLower(name), ".parquet") }
	if len(spec.Stages) == 0 || slices.ContainsFunc(spec.Programs(), func(p *api.ProgramSpec) bool { return p.Kind != protocol.Builtin }) {
		return
	}
	if isParquet(out) {
		fmt.Fprintf(stderr, "meshnode: warning: %s will hold text, because built-in operations do not write Parquet\n", render.Printable(out))
	}
	for _, s := range spec.Stages {
		// Only sort and join read raw lines. A job file detects Parquet, or refuses it.
		if at := slices.IndexFunc(s.Inputs, isParquet); at >= 0 && len(s.Steps) > 0 && s.Steps[0].Func == "keys" && !s.Text {
			fmt.Fprintf(stderr, "meshnode: warning: %s is read as lines of text; add --csv to read its rows\n", render.Printable(s.Inputs[at]))
			return
		}
	}
}
