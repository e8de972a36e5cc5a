package result

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// lossySource serves each root as its own content, and loses a node halfway through the first request.
type lossySource struct {
	resultSource
	lost bool
}

func (s *lossySource) Cat(_ context.Context, root protocol.CID, w io.Writer) error {
	if s.lost {
		_, err := io.WriteString(w, string(root))
		return err
	}
	s.lost = true
	_, err := io.WriteString(w, string(root[:len(root)/2]))
	return errors.Join(err, api.ErrNotFound)
}

func TestProvisionalResultSurvivesALostPart(t *testing.T) {
	const first, other = "the first result", "another result"
	for name, c := range map[string]struct {
		toFile bool
		final  protocol.CID
		want   string // "" for an error
	}{
		"a stream continues":                     {final: first, want: first},
		"a stream cannot take back what it sent": {final: other},
		"a file continues":                       {toFile: true, final: first, want: first},
		"a file starts over":                     {toFile: true, final: other, want: other},
	} {
		t.Run(name, func(t *testing.T) {
			var o Output
			if c.toFile {
				o.Path = filepath.Join(t.TempDir(), "out")
			}
			var stdout strings.Builder
			err := o.FetchProvisional(t.Context(), &lossySource{},
				api.JobStatus{State: protocol.StateProvisional, Root: first}, &stdout, func() (api.JobStatus, error) {
					return api.JobStatus{State: protocol.StateFinal, Root: c.final}, nil
				})
			got := []byte(stdout.String())
			if c.toFile {
				got, _ = os.ReadFile(o.Path)
			}
			if c.want == "" && !errors.Is(err, errResultReplaced) || c.want != "" && (err != nil || string(got) != c.want) {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}
