package overlay

import (
	"bytes"
	"slices"
	"testing"
)

func TestExtendCacheKeepsTheOrderOfTheLinker(t *testing.T) {
	image, _ := extendCache(nil, []string{"/a/libc.so.6", "/a/libcuda.so.1", "/a/libz.so.1", "/a/lib2.so"})
	withOldTable := append([]byte("ld.so-1.7.0\x00\x00\x00\x00\x00"), image...)
	cache, _ := extendCache(withOldTable, []string{"/b/libcuda.so", "/b/libcuda.so.1", "/b/libcuda.so.10", "/b/libcuda.so.9"})
	entries, text, _ := parseCache(cache)
	var got []string
	for _, e := range entries {
		path, _, _ := bytes.Cut(text[e.Path:], []byte{0})
		got = append(got, string(path))
	}
	want := []string{
		"/a/lib2.so", "/a/libz.so.1", "/b/libcuda.so.10", "/b/libcuda.so.9", "/b/libcuda.so.1", "/a/libcuda.so.1", "/b/libcuda.so", "/a/libc.so.6",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzExtendCache(f *testing.F) {
	valid, _ := extendCache(nil, []string{"/lib/libc.so.6"})
	for size := 0; size < len(valid); size += 12 {
		f.Add(valid[:size])
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		before, _, _ := parseCache(file)
		cache, extended := extendCache(file, []string{"/gpu/libcuda.so.1"})
		after, _, isValid := parseCache(cache)
		if !isValid || extended && len(after) != len(before)+1 {
			t.Errorf("%d entries became %d; valid: %t", len(before), len(after), isValid)
		}
	})
}
