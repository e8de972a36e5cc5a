package decimal_test

import (
	"bytes"
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
)

// number returns a number with few distinct digits, so that different spellings are often equal.
func number(rng *rand.Rand) (string, *big.Rat) {
	digits := func() (s string) {
		for range rng.IntN([]int{3, 3, 25}[rng.IntN(3)]) {
			s += string("0019"[rng.IntN(4)])
		}
		return s
	}
	for {
		text := []string{"", "-", "+"}[rng.IntN(3)] + digits() + []string{"", "."}[rng.IntN(2)] + digits()
		if rng.IntN(3) == 0 {
			text += fmt.Sprintf("e%d", rng.IntN(7)-3)
		}
		if value, ok := new(big.Rat).SetString(text); ok {
			return text, value
		}
	}
}

func TestKeysCompareAsNumbers(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 20_000 {
		a, x := number(rng)
		b, y := number(rng)
		keyA, okA := decimal.AppendKey(nil, []byte(a))
		keyB, okB := decimal.AppendKey(nil, []byte(b))
		if !okA || !okB || bytes.Compare(keyA, keyB) != x.Cmp(y) {
			t.Fatalf("%s and %s have the keys %x and %x", a, b, keyA, keyB)
		}
	}
	var last []byte
	for _, text := range []string{"-Infinity", "-1e999", "0", "1e999", "Infinity", "NaN"} {
		key, _ := decimal.AppendKey(nil, []byte(text))
		if bytes.Compare(last, key) >= 0 {
			t.Errorf("%s is out of order", text)
		}
		last = key
	}
	for _, text := range []string{"", ".", "-", "1e", "e1", "1.2.3", "1,5", " 1", "0x10", "1e12345", "2024-01-02", "NaN"} {
		if decimal.Valid([]byte(text)) {
			t.Errorf("%q counts as a number", text)
		}
	}
}

func TestMeanIsRoundedOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 1))
	for range 5000 {
		var sum decimal.Sum
		exact, n := new(big.Rat), 1+rng.Int64N(4)
		for range n {
			text, value := number(rng)
			if err := sum.Add([]byte(text)); err != nil {
				t.Fatal(err)
			}
			exact.Add(exact, value)
		}
		if want, _ := exact.Quo(exact, big.NewRat(n, 1)).Float64(); sum.Mean(n) != want {
			t.Fatalf("the mean of %d numbers with the sum %s is %v, want %v", n, sum.Append(nil), sum.Mean(n), want)
		}
	}
}
