package car

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/ipfs/go-cid"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// maxSection limits the size of a block plus its CID, whatever the CID's type.
const maxSection = protocol.MaxBlock + 128

// A CARv2 file starts with a pragma, which is a CARv1 header with version 2. The header that
// follows has two words of flags and then the location of the inner CARv1 file.
const (
	car2Version = 2
	car2Pragma  = 11
	car2Header  = 40
)

// ReadCAR stores all blocks of a CARv1 or CARv2 file and returns its roots, whether or not their
// blocks were in the file. See storage.ReadCAR for details.
func ReadCAR(ctx context.Context, p dag.Putter, r io.Reader, report func(bytes int64)) ([]protocol.CID, error) {
	in := &carReader{r: bufio.NewReaderSize(r, bufferSize), end: math.MaxInt64}
	roots, err := in.header()
	var v0 *cidV0Error
	if errors.As(err, &v0) {
		return nil, v0
	}
	if err != nil {
		return nil, fmt.Errorf("reading a CAR file: the header at byte %d: %w", in.start, err)
	}
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		c, data, err := in.section()
		if err == io.EOF {
			return roots, nil
		}
		if errors.As(err, &v0) {
			return nil, &cidV0Error{roots[0].Cid()}
		}
		if err == nil {
			err = p.Put(ctx, c, data)
		}
		if err != nil {
			return nil, fmt.Errorf("reading a CAR file: the block at byte %d: %w", in.start, err)
		}
		if report != nil {
			report(in.at)
		}
	}
}

// invalid returns an error about the file's content.
func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrCAR, fmt.Errorf(format, args...))
}

// cidV0Error reports a file that uses CIDv0, which is Kubo's default. Its blocks cannot be stored
// as they are, because they link to each other by CIDv0. Converting them would change every CID,
// so the user has to do that.
type cidV0Error struct{ root cid.Cid }

func (e *cidV0Error) Error() string {
	return fmt.Sprintf("the CAR file uses CIDv0 (Qm...), Kubo's default, but meshnode stores only CIDv1. "+
		"Convert it with Kubo and import v1.car instead: ipfs get -o content %s && "+
		"ipfs dag export $(ipfs add -r -Q --hidden --cid-version=1 content) > v1.car", e.root)
}

func (*cidV0Error) Is(target error) bool { return target == ErrCAR }

type carReader struct {
	r     *bufio.Reader
	at    int64 // bytes read
	end   int64 // where the sections end
	start int64 // offset of the current frame
	frame bytes.Buffer
}

// header reads up to the first section.
func (in *carReader) header() ([]protocol.CID, error) {
	version, roots, err := in.version()
	if err != nil {
		return nil, err
	}
	if version == car2Version && in.at == car2Pragma {
		if err := in.inner(); err != nil {
			return nil, err
		}
		if version, roots, err = in.version(); err != nil {
			return nil, err
		}
	}
	switch {
	case version != 1:
		return nil, invalid("version %d; only 1 and 2 are supported", version)
	case len(roots) == 0:
		return nil, invalid("the header has no roots")
	}
	return roots, nil
}

// inner advances to the CARv1 file inside a CARv2 file.
func (in *carReader) inner() error {
	var b [car2Header]byte
	n, err := io.ReadFull(in.r, b[:])
	in.at += int64(n)
	if err != nil {
		return truncated(err)
	}
	offset, size := binary.LittleEndian.Uint64(b[16:]), binary.LittleEndian.Uint64(b[24:])
	overlapsHeader := offset < car2Pragma+car2Header
	endOverflows := size > math.MaxInt64 || offset > math.MaxInt64-size
	if size == 0 || overlapsHeader || endOverflows {
		return invalid("invalid data offset %d or size %d", offset, size)
	}
	skipped, err := io.CopyN(io.Discard, in.r, int64(offset)-in.at)
	in.at += skipped
	if err != nil {
		return truncated(err)
	}
	in.end = int64(offset + size)
	return nil
}

// version reads a CARv1 header or a CARv2 pragma.
func (in *carReader) version() (version uint64, roots []protocol.CID, err error) {
	b, err := in.next(maxHeader)
	if err == io.EOF {
		err = truncated(err)
	}
	if err != nil {
		return 0, nil, err
	}
	if version, roots, err = decodeHeader(b); err != nil {
		return 0, nil, invalid("%w", err)
	}
	return version, roots, nil
}

// section reads a block. It returns io.EOF at the end of the file.
func (in *carReader) section() (protocol.CID, []byte, error) {
	b, err := in.next(maxSection)
	if err != nil {
		return "", nil, err
	}
	n, c, err := cid.CidFromBytes(b)
	if err != nil {
		return "", nil, invalid("invalid CID: %w", err)
	}
	if c.Version() == 0 {
		return "", nil, &cidV0Error{c}
	}
	key, err := protocol.FromCid(c)
	if err != nil {
		return "", nil, invalid("block %s: %w", c, err)
	}
	if len(b)-n > protocol.MaxBlock {
		return "", nil, invalid("block %s: %w: %d bytes, at most %d", c, protocol.ErrTooLarge, len(b)-n, protocol.MaxBlock)
	}
	return key, b[n:], nil
}

// next reads a frame of at most limit bytes. The result is valid until the next call.
func (in *carReader) next(limit uint64) ([]byte, error) {
	in.start = in.at
	if in.at == in.end {
		return nil, io.EOF
	}
	size, err := binary.ReadUvarint(byteCounter{in})
	switch {
	case err == io.EOF:
		if in.end != math.MaxInt64 {
			return nil, truncated(err) // the CARv2 header promised more data
		}
		return nil, io.EOF
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, truncated(err)
	case err != nil && in.at-in.start >= binary.MaxVarintLen64:
		return nil, invalid("invalid length prefix")
	case err != nil:
		return nil, err
	case size == 0 || size > limit:
		return nil, invalid("length %d is not between 1 and %d", size, limit)
	case int64(size) > in.end-in.at:
		return nil, invalid("length %d exceeds the %d bytes that remain", size, in.end-in.at)
	}
	in.frame.Reset() // grows with the bytes received, not with the declared length
	n, err := io.CopyN(&in.frame, in.r, int64(size))
	in.at += n
	return in.frame.Bytes(), truncated(err)
}

// truncated converts an early EOF into an error about the file.
func truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return invalid("the file is truncated")
	}
	return err
}

// byteCounter reads single bytes and advances the reader's offset.
type byteCounter struct{ in *carReader }

func (b byteCounter) ReadByte() (byte, error) {
	c, err := b.in.r.ReadByte()
	if err == nil {
		b.in.at++
	}
	return c, err
}
