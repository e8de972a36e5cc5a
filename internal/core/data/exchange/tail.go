package exchange

import (
	"bufio"
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/base/tailproof"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// GetTail implements storage.TailGetter. It stores nothing.
func (g *getter) GetTail(ctx context.Context, c protocol.CID, offset int64) (tail []byte) {
	if here, err := g.x.store.Readable(ctx, c); here || err != nil {
		return nil
	}
	req := request{Kind: reqTail, CIDs: []protocol.CID{c}, Offset: offset}
	for _, source := range g.x.others(g.sources(ctx, c)) {
		err := g.x.request(ctx, source, req, func(r *bufio.Reader) (err error) {
			tail, err = receiveTail(r, c, offset)
			return err
		})
		if err == nil {
			return tail
		}
	}
	return nil // earlier releases do not know the request
}

func receiveTail(r *bufio.Reader, c protocol.CID, offset int64) ([]byte, error) {
	h, err := readHeader(r)
	if err != nil {
		return nil, err
	}
	if h.Kind != respRange || h.Size < 0 || h.Size > 2*storage.MaxTail {
		return nil, errMissing
	}
	proof := make([]byte, h.Size)
	if _, err := io.ReadFull(r, proof); err != nil {
		return nil, err
	}
	tail, ok := tailproof.Open(c, int(offset), proof)
	if !ok {
		return nil, errSum
	}
	return tail, nil
}

// serveTail sends the end of a block, with its proof.
func (x *Exchange) serveTail(ctx context.Context, w io.Writer, req request) error {
	block, err := x.source(req).Get(ctx, req.CIDs[0])
	if err != nil || req.Offset > int64(len(block)) {
		return writeHeader(w, header{Kind: respMissing, CID: req.CIDs[0]})
	}
	proof := tailproof.Prove(block, int(req.Offset))
	if err := writeHeader(w, header{Kind: respRange, Size: int64(len(proof))}); err != nil {
		return err
	}
	_, err = w.Write(proof)
	return err
}
