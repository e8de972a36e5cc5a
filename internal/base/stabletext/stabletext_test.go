package stabletext

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
	"unicode"
)

func TestQuote(t *testing.T) {
	for text, want := range map[string]string{
		"":                 `""`,
		"é \"\n\xff":       `"é \"\n\xff"`,
		"\U0001FAE8":       "\"\U0001FAE8\"", // new in Unicode 15
		"\U0001FAE9\u1c89": `"\U0001fae9\u1c89"`,
	} {
		if got := Quote(text); got != want {
			t.Errorf("Quote(%+q) = %s, want %s", text, got, want)
		}
	}
}

func TestQuoteOfEveryCharacter(t *testing.T) {
	const want = "816110a5962bd6305ceb4118e002a5584d4b0f55bc6e12095acb1e76a517a340" // from strconv.Quote of Go 1.26
	var all []rune
	for r := range unicode.MaxRune + 1 {
		all = append(all, r)
	}
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(Quote(string(all))))); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
}

type pair[K, V any] struct{}

func TestTypeName(t *testing.T) {
	for want, typ := range map[string]reflect.Type{
		"<nil>":                          nil,
		"json.Number":                    reflect.TypeFor[json.Number](),
		"json.RawMessage":                reflect.TypeFor[json.RawMessage](),
		"struct { A []json.RawMessage }": reflect.TypeFor[struct{ A []json.RawMessage }](),
		"stabletext.pair[int,encoding/json.RawMessage]": reflect.TypeFor[pair[int, json.RawMessage]](),
	} {
		if got := TypeName(typ); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
