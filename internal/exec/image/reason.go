package image

import (
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Remedy tells a user how to make a node run images.
const Remedy = "update meshnode on a Linux node, and run meshnode doctor there: it names any system setting that images need"

// lacksLabel is how coordinators of every release describe a node without protocol.LabelImages. Its advice
// would be wrong, because the label is automatic.
const lacksLabel = `it lacks the label "` + protocol.LabelImages + `" (start it with --label)`

// Reword corrects a coordinator's reasons why nodes cannot run a job with an image. They arrive as one text, and
// their types do not say which label a node lacks. Only wording may depend on the result.
func Reword(reasons string) string {
	return strings.ReplaceAll(reasons, lacksLabel, "it cannot run images (update it; meshnode doctor there says what else to change)")
}
