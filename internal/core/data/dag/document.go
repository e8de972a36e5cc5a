package dag

import (
	"context"
	"fmt"

	"github.com/meshnode/meshnode/protocol"
)

// PutDoc stores v as a dag-cbor block and returns its CID and encoding.
func PutDoc(ctx context.Context, p Adder, v any) (protocol.CID, []byte, error) {
	data := protocol.Encode(v)
	if len(data) > protocol.MaxBlock {
		return "", nil, fmt.Errorf("storing a %T: %w: %d bytes", v, protocol.ErrTooLarge, len(data))
	}
	c, err := p.Add(ctx, protocol.CodecDagCBOR, data)
	if err != nil {
		return "", nil, fmt.Errorf("storing a %T: %w", v, err)
	}
	return c, data, nil
}

// GetDoc decodes a block that PutDoc stored into v.
func GetDoc(ctx context.Context, g Getter, c protocol.CID, v any) error {
	if c.Codec() != protocol.CodecDagCBOR {
		return fmt.Errorf("%s is not a document", Describe(c))
	}
	data, err := g.Get(ctx, c)
	if err != nil {
		return err
	}
	if err := protocol.Decode(data, v); err != nil {
		return fmt.Errorf("%s: %w", c, err)
	}
	return nil
}
