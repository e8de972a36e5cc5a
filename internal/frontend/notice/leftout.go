package notice

import (
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

// PrintLeftOut says what a failed job was not given, and which flags send that. It precedes the error.
func PrintLeftOut(w io.Writer, left protocol.LeftOut) {
	prefix := "meshnode: note: "
	for _, line := range overview.ReportLeftOut(left) {
		fmt.Fprintln(w, prefix+termtext.Printable(line))
		prefix = "  "
	}
}
