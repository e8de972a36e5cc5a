package enter

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// eraseLine clears a terminal's line from the cursor on.
const eraseLine = "\x1b[K"

// outage tells the user once that the connection to a task is interrupted, and once that it is back.
type outage struct {
	note    Note
	ongoing atomic.Bool
	mu      sync.Mutex // orders the notes; a forward may have two connections while its task restarts
}

// observe is an sshclient.Observer. It reports whether it has written a note.
func (o *outage) observe(interrupted bool) (noted bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.ongoing.Swap(interrupted) == interrupted:
		return false
	case interrupted:
		o.note("the connection to the task is interrupted; trying to resume it")
	default:
		o.note("the connection to the task is back")
	}
	return true
}

// sessionNotes is like Notes. Next to a remote terminal, whose cursor may be anywhere, it starts a new line.
func sessionNotes(r Request) Note {
	note := Notes(r.Stderr)
	if !r.Terminal || !render.IsTerminal(r.Stderr) {
		return note
	}
	return func(text string) {
		fmt.Fprint(r.Stderr, "\r\n"+eraseLine)
		note(text)
	}
}
