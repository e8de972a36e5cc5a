package shuffle

import "testing"

func TestIndex(t *testing.T) {
	for key, want := range map[string]int{"": 0, "\x07": 7, "\x01\x02": 258, "\x10\x01": 1, "\xff\xff\xff\xff\xff\xff\xff\xff\xff": 4095} {
		if got := (Index{}).of([]byte(key), nil, 0, 4096); got != want {
			t.Errorf("the key %q is in partition %d, want %d", key, got, want)
		}
	}
}
