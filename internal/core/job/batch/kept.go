package batch

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"

	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// The kept file of a retry (protocol.Retry.Kept) starts with an index: the number of commands in
// the complete result as a uvarint, and then a framed keptEntry for each. The reports follow. They
// are linked, not copied, so that replicating the file replicates them.

// keptEntry is a command's report, or zero for a command that the retry runs.
type keptEntry struct {
	_      struct{} `cbor:",toarray"`
	Report protocol.CID
	Size   int64
}

// maxKeptEntry bounds an encoded keptEntry.
const maxKeptEntry = 128

var errKept = errors.New("the list of kept results is malformed")

// writeKept stores a kept file. The zero Part stands for a command that runs again.
func writeKept(ctx context.Context, put storage.Putter, reports []unixfs.Part) (unixfs.Part, error) {
	index := binary.AppendUvarint(nil, uint64(len(reports)))
	parts := make([]unixfs.Part, 1, 1+len(reports))
	for _, r := range reports {
		entry := protocol.Encode(keptEntry{Report: r.CID, Size: r.Size})
		index = append(binary.AppendUvarint(index, uint64(len(entry))), entry...)
		if r.CID.Defined() {
			parts = append(parts, r)
		}
	}
	var err error
	if parts[0].CID, parts[0].Size, err = storage.Write(ctx, put, bytes.NewReader(index)); err != nil {
		return unixfs.Part{}, err
	}
	return bundlefile.Join(ctx, put, parts)
}

// readKept reads the index of a kept file, which must leave exactly tasks commands to run.
func readKept(ctx context.Context, get storage.Getter, root protocol.CID, tasks int) ([]unixfs.Part, error) {
	file, err := storage.NewFile(ctx, get, root)
	if err != nil {
		return nil, err
	}
	return decodeKept(bufio.NewReader(file), tasks)
}

func decodeKept(r *bufio.Reader, tasks int) ([]unixfs.Part, error) {
	count, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if count > protocol.MaxTasks {
		return nil, errKept
	}
	var reports []unixfs.Part
	for range count {
		frame, err := protocol.ReadFrame(r, maxKeptEntry)
		if err != nil {
			return nil, err
		}
		var e keptEntry
		if protocol.Decode(frame, &e) != nil || e.Size < 0 {
			return nil, errKept
		}
		reports = append(reports, unixfs.Part{CID: e.Report, Size: e.Size})
		if !e.Report.Defined() {
			tasks--
		}
	}
	if tasks != 0 {
		return nil, errKept
	}
	return reports, nil
}
