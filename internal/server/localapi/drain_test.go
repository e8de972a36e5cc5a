package localapi

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// TestDrain checks that options, progress and the final status cross the socket, even if the drain
// fails.
func TestDrain(t *testing.T) {
	n, c := pair(t)
	o := api.DrainOptions{Stay: true, Now: true, Force: true, Timeout: time.Minute}
	var last api.DrainStatus
	st, err := route.Drain.Call(t.Context(), c, o, func(st api.DrainStatus) { last = st })
	ok(t, err)
	equal(t, "the status", st, api.DrainStatus{Phase: api.DrainDone, Roots: 2, Held: 2, Bytes: 3 << 20, Moved: 3 << 20, Copies: 2})
	equal(t, "the last report", last.Phase, api.DrainData)
	equal(t, "the options", n.Drains(), []api.DrainOptions{o})
	ok(t, route.Undrain.Call(t.Context(), c, route.None{}))

	n.Fail("Drain", fmt.Errorf("%w: no room", api.ErrNotDrained))
	st, err = route.Drain.Call(t.Context(), c, o, nil)
	if !errors.Is(err, api.ErrNotDrained) || st.Short != 1 {
		t.Errorf("it failed with %v and %+v", err, st)
	}
}

// TestWaitGone checks that WaitGone reports true only after the node has closed its socket.
func TestWaitGone(t *testing.T) {
	dir := t.TempDir()
	s := serve(t, fake(t), dir)
	c := dial(t, dir)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if c.WaitGone(ctx) {
		t.Error("WaitGone = true for a running node")
	}
	ok(t, s.Close())
	if !c.WaitGone(t.Context()) {
		t.Error("WaitGone = false for a closed node")
	}
}
