package task

import (
	"cmp"
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/spill"
	"github.com/meshnode/meshnode/protocol"
)

// startComparable is like start. In a verified job, it normalizes the reports of commands, which
// would otherwise differ between any two runs.
func (t *running) startComparable(ctx context.Context, p *protocol.Program, from seedInputs, streams []io.Reader, out io.Writer) ([]byte, error) {
	if !p.Errands || !t.w.Manifest.Policy.Verifies() {
		return t.start(ctx, p, from, streams, out)
	}
	stderr := stderrSpool{spill.New(t.r.scratch, minSort)}
	defer stderr.Close()
	r, w := io.Pipe()
	normalized := make(chan error, 1)
	go func() {
		err := shellcmd.Normalize(out, r, stderr)
		_ = r.CloseWithError(err) // always returns nil
		normalized <- err
	}()
	log, err := t.start(ctx, p, from, streams, w)
	_ = w.Close() // always returns nil
	return log, cmp.Or(err, <-normalized)
}

// stderrSpool implements shellcmd.Spool.
type stderrSpool struct{ *spill.Buffer }

func (s stderrSpool) Drain(w io.Writer) error {
	r, err := s.Reader()
	if err == nil {
		_, err = io.Copy(w, r)
	}
	s.Reset()
	return err
}
