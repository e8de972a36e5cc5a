package filetree

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// The file of an index is indexHeader, the records, and the CRC-32 of both. A record has the path's key, the
// fields of the stamp in order, the day of its last use, the SHA-256, the length of the CID in one byte, and the
// CID. Numbers are big-endian. A file with another header counts as empty, so the format is free to change.
const (
	indexHeader = "meshnode index 1\n"
	// recordHead is the size of a record without its CID.
	recordHead = len(pathKey{}) + 5*8 + 2*4 + sha256.Size + 1
)

const (
	// maxIndexed bounds the records of one index.
	maxIndexed = 250_000
	// maxIndexes and maxIndexBytes bound all indexes of a user.
	maxIndexes    = 256
	maxIndexBytes = 128 << 20
	// maxUnused is how long a record stays without being needed.
	maxUnused = 30 * 24 * time.Hour
)

// loadRecords returns no records unless the file is intact.
func loadRecords(path string) map[pathKey]record {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxIndexBytes {
		return map[pathKey]record{}
	}
	data, _ := os.ReadFile(path) // the checksum fails if it is incomplete
	return decodeRecords(data)
}

func decodeRecords(data []byte) map[pathKey]record {
	end := len(data) - crc32.Size
	if end < len(indexHeader) || !bytes.HasPrefix(data, []byte(indexHeader)) {
		return map[pathKey]record{}
	}
	if crc32.ChecksumIEEE(data[:end]) != binary.BigEndian.Uint32(data[end:]) {
		return map[pathKey]record{}
	}

	records := make(map[pathKey]record, end/(recordHead+sha256.Size))
	rest := bytes.NewBuffer(data[len(indexHeader):end])
	long := func() uint64 { return binary.BigEndian.Uint64(rest.Next(8)) }
	short := func() uint32 { return binary.BigEndian.Uint32(rest.Next(4)) }
	for rest.Len() >= recordHead {
		key := pathKey(rest.Next(len(pathKey{})))
		var r record
		r.stamp = Stamp{
			Device: long(), Inode: long(), Size: int64(long()), Mode: fs.FileMode(short()),
			Modified: int64(long()), Changed: int64(long()),
		}
		r.used = short()
		copy(r.content.Sum[:], rest.Next(sha256.Size))
		length := rest.Next(1)[0]
		r.content.CID = protocol.CID(rest.Next(int(length)))
		if r.content.CID.Check() == nil {
			records[key] = r
		}
	}
	return records
}

func appendRecord(b []byte, key pathKey, r record) []byte {
	b = append(b, key[:]...)
	b = binary.BigEndian.AppendUint64(b, r.stamp.Device)
	b = binary.BigEndian.AppendUint64(b, r.stamp.Inode)
	b = binary.BigEndian.AppendUint64(b, uint64(r.stamp.Size))
	b = binary.BigEndian.AppendUint32(b, uint32(r.stamp.Mode))
	b = binary.BigEndian.AppendUint64(b, uint64(r.stamp.Modified))
	b = binary.BigEndian.AppendUint64(b, uint64(r.stamp.Changed))
	b = binary.BigEndian.AppendUint32(b, r.used)
	b = append(b, r.content.Sum[:]...)
	b = append(b, byte(len(r.content.CID)))
	return append(b, r.content.CID...)
}

// encode returns the file of an index with the most recently used records.
func (x *Index) encode(limit int) []byte {
	keys := slices.Collect(maps.Keys(x.records))
	if len(keys) > limit {
		slices.SortFunc(keys, func(a, b pathKey) int { return cmp.Compare(x.records[b].used, x.records[a].used) })
		keys = keys[:limit]
	}

	oldest := x.today - uint32(maxUnused/(24*time.Hour))
	data := []byte(indexHeader)
	for _, key := range keys {
		if r := x.records[key]; r.used >= oldest {
			data = appendRecord(data, key, r)
		}
	}
	return binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
}

// Save replaces the index's file if anything has changed. A failure only costs later commands some time.
func (x *Index) Save() {
	if x == nil || !x.dirty || x.path == "" {
		return
	}
	dir := filepath.Dir(x.path)
	if os.MkdirAll(dir, 0o700) != nil || disk.ReplaceFile(x.path, x.encode(maxIndexed), false) != nil {
		return
	}
	x.dirty = false
	TrimDir(dir, maxIndexes, maxIndexBytes) // an index that is in use is written at least once a day
}

// TrimDir removes the oldest files of a directory until it is within the limits.
func TrimDir(dir string, files int, size int64) {
	entries, _ := os.ReadDir(dir) // the next command tries again
	var infos []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			infos = append(infos, info)
		}
	}
	slices.SortFunc(infos, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })

	for i, info := range infos {
		size -= info.Size()
		if i >= files || size < 0 {
			_ = os.Remove(filepath.Join(dir, info.Name())) // another command may have been faster
		}
	}
}
