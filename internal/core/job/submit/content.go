package submit

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// storeData makes the job's data a part of its inputs, and returns the root of each entry.
func (b *builder) storeData(ctx context.Context) ([]protocol.CID, error) {
	if n := len(b.spec.Data); n > protocol.MaxInputs {
		return nil, fmt.Errorf("%w: the data has %d entries, but the limit is %d", api.ErrInput, n, protocol.MaxInputs)
	}
	var roots []protocol.CID
	for _, name := range b.spec.Data {
		root, err := b.input(ctx, name)
		if err != nil {
			return nil, err
		}
		roots = append(roots, root)
	}
	return roots, nil
}

// storeRecordWith stores the job's record followed by a line for each root, which is how its
// commands learn the CIDs of local files.
func (b *builder) storeRecordWith(ctx context.Context, roots []protocol.CID) (protocol.CID, error) {
	record, err := os.Open(b.spec.Record)
	if err != nil {
		return "", fmt.Errorf("%w: a job with data needs a local file as its record: %w", api.ErrInput, err)
	}
	defer record.Close()
	if err := content.RefuseKeys(ctx, b.spec.Record); err != nil {
		return "", err
	}
	var lines bytes.Buffer
	for _, root := range roots {
		fmt.Fprintln(&lines, root)
	}
	root, size, err := storage.Write(ctx, b.hold, io.MultiReader(record, &lines))
	if err != nil {
		return "", fmt.Errorf("storing the job's record: %w", err)
	}
	b.imported += size
	return root, nil
}

// storeContent stores the job's content and record, and adds them and its number of items to m.
// The manifest must already have its inputs, which do not include these roots.
func (b *builder) storeContent(ctx context.Context, m *protocol.Manifest, data []protocol.CID) (err error) {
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
	switch {
	case len(data) > 0:
		m.Record, err = b.storeRecordWith(ctx, data)
	case b.spec.Record != "":
		m.Record, err = b.input(ctx, b.spec.Record)
	}
	m.Items = b.spec.Items
	return err
}
