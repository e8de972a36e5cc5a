package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestCopiesWaitOnlyForTheirReader(t *testing.T) {
	for _, c := range []struct {
		root        protocol.CID
		reads, want time.Duration
	}{
		{"other", time.Minute, readPause},
		{"result", time.Minute, time.Minute + readPause},
		{"result", time.Hour, maxReadWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r Reads
			began := time.Now()
			defer time.AfterFunc(c.reads, r.begin(c.root)).Stop()
			r.AwaitEnd(t.Context(), []protocol.CID{"result"})
			if got := time.Since(began); got != c.want {
				t.Errorf("beside a read of %q for %s, waited for %s, want %s", string(c.root), c.reads, got, c.want)
			}
		})
	}
}
