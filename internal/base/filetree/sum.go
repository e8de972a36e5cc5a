package filetree

import (
	"hash/maphash"
	"io"
)

// Sum is a fast checksum of the bytes written to it, for files of which no other copy is at hand. Its seed is
// random, so it has a meaning only in this process. The zero value is ready to use.
type Sum struct{ hash maphash.Hash }

// Write implements io.Writer. It never fails.
func (s *Sum) Write(p []byte) (int, error) { return s.hash.Write(p) }

// Matches reports whether content can be read, and has the bytes that were written to s.
func (s *Sum) Matches(content io.Reader) bool {
	var other maphash.Hash
	other.SetSeed(s.hash.Seed())
	_, err := io.Copy(&other, content)
	return err == nil && other.Sum64() == s.hash.Sum64()
}
