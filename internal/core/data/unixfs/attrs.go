package unixfs

import (
	"encoding/binary"
	"io/fs"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/meshnode/meshnode/internal/core/data/dag"
)

// The fields of a node that hold its attributes.
const (
	fieldMode = 7
	fieldTime = 8
)

// attrs are the optional attributes of UnixFS 1.5. A node without a time has none.
type attrs struct {
	perm    fs.FileMode
	modTime time.Time
}

func (a attrs) append(b []byte) []byte {
	if a.modTime.IsZero() {
		return b
	}
	t := dag.AppendVarintField(nil, 1, uint64(a.modTime.Unix()))
	if nanos := a.modTime.Nanosecond(); nanos > 0 {
		t = protowire.AppendFixed32(protowire.AppendTag(t, 2, protowire.Fixed32Type), uint32(nanos))
	}
	return dag.AppendBytesField(dag.AppendVarintField(b, fieldMode, uint64(a.perm)), fieldTime, t)
}

func decodeTime(b []byte) (time.Time, error) {
	var seconds, nanos int64
	for len(b) > 0 {
		num, typ, value, rest, err := dag.PBField(b)
		switch b = rest; {
		case err != nil:
			return time.Time{}, err
		case num == 1 && typ == protowire.VarintType:
			seconds = int64(dag.PBVarint(value))
		case num == 2 && typ == protowire.Fixed32Type:
			nanos = int64(binary.LittleEndian.Uint32(value))
		}
	}
	return time.Unix(seconds, nanos), nil
}
