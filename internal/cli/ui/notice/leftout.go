package notice

import (
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

// PrintLeftOut ends the report of a failed job with what it was not given, and with the flags that send that.
func PrintLeftOut(w io.Writer, left protocol.LeftOut) {
	prefix := "meshnode: "
	for _, line := range overview.ReportLeftOut(left) {
		fmt.Fprintln(w, prefix+render.Printable(line))
		prefix = "hint: "
	}
}
