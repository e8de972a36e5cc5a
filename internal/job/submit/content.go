package submit

import (
	"context"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// storeContent stores the job's content and record, and adds them and its number of items to m.
// The manifest must already have its inputs, which do not include these roots.
func (b *builder) storeContent(ctx context.Context, m *protocol.Manifest) (err error) {
	if n := len(b.spec.Content); n > protocol.MaxContent {
		return fmt.Errorf("%w: the content has %d entries, but the limit is %d", api.ErrInput, n, protocol.MaxContent)
	}
	for _, name := range b.spec.Content {
		root, err := b.input(ctx, name)
		if err != nil {
			return err
		}
		if !slices.Contains(m.Content, root) {
			m.Content = append(m.Content, root)
		}
	}
	if b.spec.Record != "" {
		m.Record, err = b.input(ctx, b.spec.Record)
	}
	m.Items = b.spec.Items
	return err
}
