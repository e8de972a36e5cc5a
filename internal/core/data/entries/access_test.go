package entries

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/scheduler"
)

func TestRetryOutlastsSlowAttempts(t *testing.T) {
	nodes, _ := newRegion(t, 1)
	e := nodes[0]
	e.cfg.Over = func() error { return nil }

	for _, tt := range []struct {
		name      string
		attempt   time.Duration
		silentFor time.Duration
		want      error
	}{
		{"replaced after two timeouts", 11 * time.Second, 25 * time.Second, nil},
		{"never replaced", 11 * time.Second, time.Minute, scheduler.ErrNotReached},
		{"busy for a moment", 0, 9 * time.Second, nil},
		{"refusing at once", 0, 12 * time.Second, scheduler.ErrNotReached},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := e.retry(t.Context(), func() error {
				time.Sleep(tt.attempt)
				if time.Since(began) < tt.silentFor {
					return scheduler.ErrNotReached
				}
				return nil
			})
			if !errors.Is(err, tt.want) {
				t.Errorf("%s: the error is %v, want %v", tt.name, err, tt.want)
			}
		})
	}
}
