package pythonenv

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitForAProjectIsAnnouncedAndInterruptible(t *testing.T) {
	path := t.TempDir() + "/lock"
	held, err := lockProject(t.Context(), path, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		var stderr strings.Builder
		_, err := lockProject(ctx, path, &stderr)
		if !errors.Is(err, context.DeadlineExceeded) || strings.Count(stderr.String(), "waiting for another") != 1 {
			t.Errorf("got %v and %q", err, stderr.String())
		}
	})
}
