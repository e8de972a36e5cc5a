package submit

import (
	"context"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/protocol"
)

// checkImage rejects a malformed image, and programs that cannot run in one.
func checkImage(s *api.JobSpec) error {
	if s.Image == nil {
		return nil
	}
	isOther := func(p *api.ProgramSpec) bool { return p.Kind != protocol.Exec || p.Resident }
	if programs := s.Programs(); len(programs) == 0 || slices.ContainsFunc(programs, isOther) {
		return fmt.Errorf("%w: only commands that are not resident can run in an image", api.ErrInput)
	}
	if err := image.Check(s.Image); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return nil
}

// attachImage adds the job's image to m. It fails with api.ErrNotFound if the mesh lacks a layer.
func (b *builder) attachImage(ctx context.Context, m *protocol.Manifest) error {
	img := b.spec.Image
	if img == nil {
		return nil
	}
	for _, root := range image.Roots(img) {
		if here, _ := b.Store.Has(ctx, root); !here && !b.Replicas.Exist(ctx, []protocol.CID{root}) {
			return fmt.Errorf("%w: layer %s of the image %s", api.ErrNotFound, root, img.Reference)
		}
	}
	image.Attach(m, img)
	return nil
}
