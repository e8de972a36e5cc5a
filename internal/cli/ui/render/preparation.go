package render

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/protocol"
)

// Preparation says what a node is fetching and unpacking, and how far it is.
func Preparation(p protocol.Preparation, names Names) string {
	text := fmt.Sprintf("%s on %s: %s of %s",
		termtext.Printable(p.What), names.Short(p.Worker), quantity.FormatBytes(p.Done), quantity.FormatBytes(p.Total))
	if p.Left > 0 {
		text += ", " + Duration(max(p.Left.Round(time.Second), time.Second)) + " left"
	}
	return text
}

// BriefPreparation describes the preparation of a job that has the most bytes left, and counts the others. The text
// is empty if no worker is preparing.
func BriefPreparation(st api.JobStatus, names Names) (largest protocol.Preparation, text string) {
	if len(st.Preparing) == 0 {
		return largest, ""
	}
	largest = slices.MaxFunc(st.Preparing, func(a, b protocol.Preparation) int { return cmp.Compare(a.Total-a.Done, b.Total-b.Done) })
	return largest, List([]string{Preparation(largest, names)}, len(st.Preparing))
}
