package progress

import (
	"io"
	"os"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

const (
	// longPreparation is the expected duration from which a preparation is worth a line of its own.
	longPreparation = 10 * time.Second
	// estimateAfter is how long a preparation must have lasted for that estimate to be trusted.
	estimateAfter = 2 * time.Second
)

// Preparations tells a waiter what the workers of its job are fetching and unpacking. It is not safe for concurrent
// use.
type Preparations struct {
	Names render.Names
	// Stderr gets a live line if it is a terminal. It may be nil. The caller must call Clear before any other output.
	Stderr io.Writer

	live  *bar
	noted bool
}

// Observe updates the live line. Without one, it returns a note for the first long preparation, and otherwise "".
func (p *Preparations) Observe(st api.JobStatus) (note string) {
	largest, text := render.BriefPreparation(st, p.Names)
	if text == "" {
		p.Clear()
		return ""
	}

	if terminal, isFile := p.Stderr.(*os.File); isFile && render.IsInteractive(terminal) {
		if p.live == nil {
			p.live = newBar(terminal, "preparing")
		}
		p.live.draw(time.Now(), text, "", largest.Done, largest.Total)
		p.noted = true
		return ""
	}

	isLong := largest.Took >= estimateAfter && largest.Took+largest.Left >= longPreparation
	if p.noted || !isLong {
		return ""
	}
	p.noted = true
	return "preparing " + text
}

// Clear removes the live line until the next call of Observe.
func (p *Preparations) Clear() {
	if p.live != nil {
		p.live.close()
		p.live = nil
	}
}

// Close permanently removes the live line.
func (p *Preparations) Close() {
	p.Clear()
	p.Stderr = nil
}

// QuickPoll is how often a waiter asks for a status that changes quickly.
const QuickPoll = 500 * time.Millisecond

// NextPoll returns when a waiter should next ask for a job's status. That is sooner than usual while the job is new,
// uncommitted or being prepared.
func NextPoll(st api.JobStatus, waited, usual time.Duration) time.Duration {
	if waited < usual || st.Uncommitted || len(st.Preparing) > 0 {
		return QuickPoll
	}
	return usual
}
