package decimal_test

import (
	"bytes"
	"math/big"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
)

// FuzzKeys checks that the keys of two numbers compare as math/big compares the numbers.
func FuzzKeys(f *testing.F) {
	f.Add("1.50", "15e-1")
	f.Add("-0.001", "+.0")
	f.Add("-12E3", "-12001.")
	f.Add("1e", "0x10")
	f.Fuzz(func(t *testing.T, a, b string) {
		if !decimal.Valid([]byte(a)) || !decimal.Valid([]byte(b)) {
			return
		}
		x, xOK := new(big.Rat).SetString(a)
		y, yOK := new(big.Rat).SetString(b)
		if !xOK || !yOK {
			t.Fatalf("%q or %q is valid, but is not a number", a, b)
		}
		keyA, _ := decimal.AppendKey(nil, []byte(a))
		keyB, _ := decimal.AppendKey(nil, []byte(b))
		if got, want := bytes.Compare(keyA, keyB), x.Cmp(y); got != want {
			t.Errorf("the keys of %s and %s compare as %d, want %d", a, b, got, want)
		}
	})
}
