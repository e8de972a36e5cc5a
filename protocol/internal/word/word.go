// Package word encodes a token as one word that people can copy, with a checksum that detects typos.
// The functions are pure.
package word

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

const (
	prefix    = "mesh1" // the number is the version
	checkSize = 4
	maxText   = 32 << 10
)

var errAltered = errors.New("it is cut short or altered; copy it again")

// Encode returns the word for b.
func Encode(b []byte) string {
	sum := sha256.Sum256(b)
	return prefix + base64.RawURLEncoding.EncodeToString(append(b[:len(b):len(b)], sum[:checkSize]...))
}

// Decode reverses Encode. It ignores surrounding white space.
func Decode(s string) ([]byte, error) {
	body, ok := strings.CutPrefix(strings.TrimSpace(s), prefix)
	if !ok {
		return nil, fmt.Errorf("it must begin with %q; copy the whole last line that the invite printed", prefix)
	}
	if len(body) > maxText {
		return nil, fmt.Errorf("%d characters are too many", len(body))
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(body)
	// The decoder ignores newlines, but a word has none.
	if err != nil || strings.ContainsAny(body, "\r\n") || len(b) < checkSize {
		return nil, errAltered
	}
	b, check := b[:len(b)-checkSize], b[len(b)-checkSize:]
	if sum := sha256.Sum256(b); !bytes.Equal(sum[:checkSize], check) {
		return nil, errAltered
	}
	return b, nil
}
