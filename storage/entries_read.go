package storage

import (
	"errors"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// A name with one record is stored as that signed record, a CBOR map. A name with several is stored
// as a CBOR array of them, which format 4 introduced.
func encodeRecords(records protocol.Records) []byte {
	if len(records) == 1 {
		return protocol.Encode(records[0].Signed)
	}
	all := make([]protocol.Signed, len(records))
	for i, r := range records {
		all[i] = r.Signed
	}
	return protocol.Encode(all)
}

func decodeRecords(data []byte) (protocol.Records, error) {
	all := make([]protocol.Signed, 1)
	var into any = &all[0]
	if len(data) > 0 && data[0]>>5 == dag.CBORArray {
		into = &all
	}
	if err := protocol.Decode(data, into); err != nil {
		return nil, fmt.Errorf("reading an entry: %w", err)
	}
	if len(all) == 0 {
		return nil, errors.New("reading an entry: no records")
	}
	records := make(protocol.Records, len(all))
	for i, signed := range all {
		entry, err := protocol.ReadEntry(signed)
		if err != nil {
			return nil, err
		}
		records[i] = protocol.Record{Signed: signed, Entry: entry}
	}
	return records, nil
}

// Get returns the head record of a name and the name's value. It fails with ErrNotFound.
func (e *Entries) Get(name protocol.EntryName) (protocol.Signed, *protocol.Entry, error) {
	records, err := e.Records(name)
	if err == nil && len(records) == 0 {
		err = fmt.Errorf("%q: %w", name.Key, ErrNotFound)
	}
	if err != nil {
		return protocol.Signed{}, nil, err
	}
	return records[0].Signed, records.Entry(), nil
}

// Records returns the records of a name, or nil if the name is unknown.
func (e *Entries) Records(name protocol.EntryName) (protocol.Records, error) {
	release, err := e.store.use()
	if err != nil {
		return nil, err
	}
	defer release()
	return e.records(name)
}

func (e *Entries) records(name protocol.EntryName) (protocol.Records, error) {
	data, err := e.store.meta.read(entryKey(name))
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return decodeRecords(data)
}

// Versions calls fn for each name in a bucket that follows the given one, in order, until fn returns
// false.
func (e *Entries) Versions(bucket int, after protocol.EntryName, fn func(protocol.Version) (bool, error)) error {
	release, err := e.store.use()
	if err != nil {
		return err
	}
	defer release()
	prefix := []byte{bucketSpace, byte(bucket)}
	from := prefix
	if after.Key != "" {
		from = append(bucketPrefix(bucket, after.Space), after.Key+"\x00"...)
	}
	return e.eachVersion(prefix, from, fn)
}

func (e *Entries) eachVersion(prefix, from []byte, fn func(protocol.Version) (bool, error)) error {
	return e.store.meta.scan(prefix, from, func(_, value []byte) (bool, error) {
		var v protocol.Version
		if err := protocol.Decode(value, &v); err != nil {
			return false, fmt.Errorf("reading an entry: %w", err)
		}
		return fn(v)
	})
}

// List calls fn with the head record and the value of each name in a space whose key begins with
// prefix and is greater than after, in order, until fn returns false.
func (e *Entries) List(space protocol.Space, prefix, after string, fn func(protocol.Signed, *protocol.Entry) (bool, error)) error {
	return e.Scan(protocol.List{Space: space, Prefix: prefix, After: after}, func(records protocol.Records) (bool, error) {
		return fn(records[0].Signed, records.Entry())
	})
}

// Scan calls fn with the records of each name that q selects, in order, until fn returns false.
func (e *Entries) Scan(q protocol.List, fn func(protocol.Records) (bool, error)) error {
	release, err := e.store.use()
	if err != nil {
		return err
	}
	defer release()
	if q.InFolder {
		return e.scanDirectory(q.Prefix, q.After, fn)
	}
	lower := entryKey(protocol.EntryName{Space: q.Space, Key: q.Prefix})
	from := keyAfter(lower, entryKey(protocol.EntryName{Space: q.Space, Key: q.After}))
	return e.store.meta.scan(lower, from, func(_, value []byte) (bool, error) {
		records, err := decodeRecords(value)
		if err != nil {
			return false, err
		}
		return fn(records)
	})
}

// scanDirectory uses the bucket index, because the names in a directory share a bucket.
func (e *Entries) scanDirectory(directory, after string, fn func(protocol.Records) (bool, error)) error {
	lower := bucketKey(protocol.EntryName{Space: protocol.SpaceFiles, Key: directory})
	from := keyAfter(lower, append(bucketPrefix(int(lower[1]), protocol.SpaceFiles), after...))
	return e.eachVersion(lower, from, func(v protocol.Version) (bool, error) {
		if base := v.Name.Key[len(directory):]; base == "" || strings.Contains(base, "/") {
			return true, nil // the root itself, or a name in a subdirectory that shares the bucket
		}
		records, err := e.records(v.Name)
		if err != nil || len(records) == 0 { // it was dropped during the scan
			return err == nil, err
		}
		return fn(records)
	})
}

// keyAfter returns the first key of a scan that resumes after last.
func keyAfter(lower, last []byte) []byte {
	if string(last) < string(lower) {
		return lower
	}
	return append(last, 0)
}
