package project

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
)

// A table in Git's reftable format has a header, the blocks of references, those of logs, and a footer. The footer
// repeats the header, and adds five positions and a checksum. The last two positions are those of the logs.
const (
	tablePositions    = 5 * 8
	tableLogPositions = 2 * 8
	tableLogBlock     = 'g'
)

var errNoTable = errors.New("it is not a reftable of version 1 or 2")

// withoutLogs returns a table that has only the references of another. Logs quote URLs, and are compressed.
func withoutLogs(table []byte) ([]byte, error) {
	header := tableHeaderSize(table)
	end := len(table) - header - tablePositions - crc32.Size
	if header == 0 || end < header || !bytes.HasPrefix(table[end:], table[:header]) {
		return nil, errNoTable
	}
	footer := slices.Clone(table[end : len(table)-crc32.Size])
	logs := footer[len(footer)-tableLogPositions:]

	switch start := binary.BigEndian.Uint64(logs); {
	case table[header] == tableLogBlock: // the first block has the position 0
		end = header
	case start == 0: // it has no logs
	case start < uint64(header) || start > uint64(end):
		return nil, errNoTable
	default:
		end = int(start)
	}

	clear(logs)
	footer = binary.BigEndian.AppendUint32(footer, crc32.ChecksumIEEE(footer))
	return slices.Concat(table[:end], footer), nil
}

// tableHeaderSize returns 0 for an unknown format.
func tableHeaderSize(table []byte) int {
	switch {
	case bytes.HasPrefix(table, []byte("REFT\x01")):
		return 24
	case bytes.HasPrefix(table, []byte("REFT\x02")):
		return 28
	}
	return 0
}
