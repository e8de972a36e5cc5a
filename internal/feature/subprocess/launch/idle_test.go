package launch

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// slowOutput takes an hour for each write.
type slowOutput struct{}

func (slowOutput) Write(p []byte) (int, error) {
	time.Sleep(time.Hour)
	return len(p), nil
}

func TestIdleLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := subprocess.Run{Limits: protocol.Limits{Idle: time.Minute}, In: strings.NewReader("x"), Out: slowOutput{}, Err: io.Discard}
		var lastIO time.Time
		_, err := runWatched(t.Context(), func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
			time.Sleep(time.Hour) // waiting for a free subprocess
			_, _ = r.In.Read(make([]byte, 1))
			for _, w := range []io.Writer{r.Err, r.Err, r.Out, r.Err} {
				time.Sleep(50 * time.Second)
				_, _ = w.Write([]byte("x"))
			}
			lastIO = time.Now()
			<-ctx.Done()
			return subprocess.Report{}, ctx.Err()
		}, r)
		if idle := time.Since(lastIO); idle != time.Minute || err == nil || !strings.Contains(err.Error(), "did not read or write") {
			t.Errorf("stopped after %v of idle time with %v; want a minute and an idle error", idle, err)
		}
	})
}
