package batch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// translate applies the #SBATCH directives of a submission's script, and reports what differs from Slurm.
// The caller must close the result.
func translate(ctx context.Context, c *localapi.Client, s *Submission, stderr io.Writer) (*sbatch.Translation, error) {
	t, err := sbatch.Translate(&s.Options, func() (nodes []sbatch.Node, err error) {
		peers, _, err := c.AllPeers(ctx)
		for _, p := range peers {
			if slices.Contains(p.Kinds, protocol.Exec) && p.Slots > 0 && p.Memory > 0 {
				nodes = append(nodes, sbatch.Node{Slots: p.Slots, GPUs: len(p.GPUs), Memory: p.Memory})
			}
		}
		return nodes, err
	})
	if err != nil {
		return nil, err
	}
	for _, text := range t.Notes {
		fmt.Fprintln(stderr, "meshnode: "+render.Printable(text))
	}
	for _, text := range t.Problems {
		fmt.Fprintln(stderr, "meshnode: WARNING: "+render.Printable(text))
	}
	if len(t.Problems) > 0 && s.Strict {
		t.Close()
		return nil, clierr.WithHint(errors.New("the script would not run as it does under Slurm"), "change it, or submit it without --strict")
	}
	if len(s.After) == 0 {
		s.After = t.After
	}
	return t, nil
}
