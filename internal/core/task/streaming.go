package task

import (
	"errors"

	"github.com/meshnode/meshnode/protocol"
)

// This file, tabs.go and lastline.go implement compatibility with Hadoop Streaming. They
// apply only to jobs whose manifest enables it (see protocol.Manifest.Streaming), so that older
// jobs keep their original behavior.

// isStreaming reports whether p runs with Hadoop Streaming semantics.
func (a *assignment) isStreaming(p *protocol.Program) bool {
	return a.w.Manifest.Streaming() && isSubprocess(p) && !p.Errands
}

// exited reports whether err is a non-zero exit of the program itself.
func exited(err error) bool {
	var failed *Failed
	return errors.As(err, &failed) && failed.Kind == protocol.FailExit
}
