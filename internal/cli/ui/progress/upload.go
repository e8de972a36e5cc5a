package progress

import (
	"io"
	"os"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// uploadDelay is how long an upload lasts before it gets a bar.
const uploadDelay = 200 * time.Millisecond

// Uploads returns a function that shows consecutive uploads if stderr is a terminal. Each must end by reporting
// its total as done, which removes its bar.
func Uploads(stderr io.Writer, what string) api.Progress {
	terminal, isFile := stderr.(*os.File)
	if !isFile || !render.IsInteractive(terminal) {
		return func(int64, int64) {}
	}

	var show *Display
	var began time.Time
	return func(done, total int64) {
		switch {
		case show == nil && done < total:
			show, began = New(terminal, what), time.Now()
		case show == nil:
		case done >= total:
			show.Close()
			show = nil
		case time.Since(began) >= uploadDelay:
			show.Bytes(done, total)
		}
	}
}
