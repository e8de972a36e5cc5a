package protocol

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

// The text of a token is one word that people can copy. It ends with a checksum that detects typos.
const (
	tokenPrefix    = "mesh1" // the number is the version
	tokenCheckSize = 4
	maxTokenText   = 32 << 10
)

var errTokenAltered = errors.New("it is cut short or altered; copy it again")

// encodeTokenText returns the word for b.
func encodeTokenText(b []byte) string {
	sum := sha256.Sum256(b)
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(append(b[:len(b):len(b)], sum[:tokenCheckSize]...))
}

// decodeTokenText reverses encodeTokenText. It ignores surrounding white space.
func decodeTokenText(s string) ([]byte, error) {
	body, ok := strings.CutPrefix(strings.TrimSpace(s), tokenPrefix)
	if !ok {
		return nil, fmt.Errorf("it must begin with %q; copy the whole last line that the invite printed", tokenPrefix)
	}
	if len(body) > maxTokenText {
		return nil, fmt.Errorf("%d characters are too many", len(body))
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(body)
	// The decoder ignores newlines, but a word has none.
	if err != nil || strings.ContainsAny(body, "\r\n") || len(b) < tokenCheckSize {
		return nil, errTokenAltered
	}
	b, check := b[:len(b)-tokenCheckSize], b[len(b)-tokenCheckSize:]
	if sum := sha256.Sum256(b); !bytes.Equal(sum[:tokenCheckSize], check) {
		return nil, errTokenAltered
	}
	return b, nil
}
