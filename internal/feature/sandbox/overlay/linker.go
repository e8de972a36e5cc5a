package overlay

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// The dynamic linker of glibc finds libraries in a cache, where programs also look with ldconfig -p. An image's own
// ldconfig may be missing, and would delay every command, so the entries are inserted here.

const (
	cachePath = "/etc/ld.so.cache"
	// linkerConfigPath keeps the entries when the command runs ldconfig, as package managers do.
	linkerConfigPath = "/etc/ld.so.conf.d/00-meshnode.conf"
	// cacheMagic starts the cache. Before glibc 2.32, a table in an older format preceded it.
	cacheMagic = "glibc-ld.so.cache1.1"
)

// nativeFlags mark the libraries of an architecture.
var nativeFlags = map[string]uint32{"amd64": 0x303, "arm64": 0xa03}

// cacheHeader is followed by the entries, in descending order of compareNames, and then by their strings.
type cacheHeader struct {
	Magic               [len(cacheMagic)]byte
	Entries, StringSize uint32
	_                   [20]byte // optional: the byte order, and the names of variants for newer processors
}

type cacheEntry struct {
	Flags      uint32
	Name, Path uint32 // offsets from the header
	Kernel     uint32
	Hardware   uint64
}

// AddLibraries tells the image's dynamic linker about the libraries at some paths. They take precedence over the
// image's. A cache in an unknown format stays as it is.
func (d *Draft) AddLibraries(paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	paths = slices.Sorted(slices.Values(paths)) // equal drafts share a layer
	if cache, ok := extendCache(d.read(cachePath), paths); ok {
		if err := d.replace(cachePath, cache); err != nil {
			return err
		}
	}
	var lines []string
	for _, path := range paths {
		lines = append(lines, filepath.Dir(path)+"\n")
	}
	return d.replace(linkerConfigPath, []byte(strings.Join(slices.Compact(lines), "")))
}

// parseCache returns the entries of a cache, which may be empty, and the bytes to which their offsets refer.
func parseCache(file []byte) (entries []cacheEntry, text []byte, ok bool) {
	start := bytes.Index(file, []byte(cacheMagic))
	if start < 0 {
		return nil, nil, len(file) == 0
	}
	text = file[start:]
	var header cacheHeader
	n, err := binary.Decode(text, binary.NativeEndian, &header)
	if err != nil || int64(header.Entries) > int64(len(text)/binary.Size(cacheEntry{})) {
		return nil, nil, false
	}
	entries = make([]cacheEntry, header.Entries)
	_, err = binary.Decode(text[n:], binary.NativeEndian, entries)
	isOutside := func(e cacheEntry) bool { return max(e.Name, e.Path) >= uint32(len(text)) }
	return entries, text, err == nil && !slices.ContainsFunc(entries, isOutside)
}

// extendCache returns a cache with further entries. All of the old one becomes the start of its strings.
func extendCache(file []byte, paths []string) (_ []byte, ok bool) {
	entries, text, ok := parseCache(file)
	if !ok {
		return nil, false
	}
	text = slices.Clip(text)
	descending := func(e cacheEntry, name string) int {
		rest := text[e.Name:]
		other, _, _ := bytes.Cut(rest[:min(len(rest), maxName)], []byte{0})
		return compareNames(name, string(other))
	}
	for _, path := range paths {
		dir, name := filepath.Split(path)
		at, _ := slices.BinarySearchFunc(entries, name, descending)
		added := cacheEntry{Flags: nativeFlags[runtime.GOARCH], Path: uint32(len(text)), Name: uint32(len(text) + len(dir))}
		entries = slices.Insert(entries, at, added)
		text = append(text, path+"\x00"...)
	}

	header := cacheHeader{Entries: uint32(len(entries)), StringSize: uint32(len(text))}
	copy(header.Magic[:], cacheMagic)
	shift := uint32(binary.Size(header) + binary.Size(entries))
	for i := range entries {
		entries[i].Name += shift
		entries[i].Path += shift
	}
	cache, _ := binary.Append(nil, binary.NativeEndian, header) // both have a fixed size
	cache, _ = binary.Append(cache, binary.NativeEndian, entries)
	return append(cache, text...), true
}

// compareNames orders libraries as the linker does: numbers by their value, and after all other characters.
func compareNames(a, b string) int { return slices.Compare(sortKey(a), sortKey(b)) }

func sortKey(name string) (key []int) {
	const zero = 256 // above every byte
	for _, c := range []byte(name) {
		last := len(key) - 1
		switch {
		case c < '0' || c > '9':
			key = append(key, int(c))
		case last >= 0 && key[last] >= zero:
			key[last] = zero + 10*(key[last]-zero) + int(c-'0')
		default:
			key = append(key, zero+int(c-'0'))
		}
	}
	return key
}
