//go:build e2e

package ops

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
)

// TestEndsWithContext checks that every operation stops reading when its context is canceled.
func TestEndsWithContext(t *testing.T) {
	eachExample(t, func(t *testing.T, name string, e example) {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		reads := 20
		err := Run(ctx, name, []byte(e.args), e.task(func(one string) io.Reader {
			return &endless{text: one, reads: reads, after: cancel}
		}), io.Discard, io.Discard)
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%v", err)
		}
		err = Run(ctx, name, []byte(e.args), e.task(func(one string) io.Reader { return strings.NewReader(one) }), io.Discard, io.Discard)
		if !errors.Is(err, context.Canceled) {
			t.Errorf("with a canceled context: %v", err)
		}
	})
}
