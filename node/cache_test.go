package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/resultcache"
)

func TestCache(t *testing.T) {
	nodes := startMesh(t, 2)
	writer, reader := nodes[0].KV().Cache(), nodes[1].KV().Cache()
	key := strings.Repeat("0a", 32)
	get := func(function string) (string, error) {
		var out strings.Builder
		err := reader.Get(t.Context(), function, key, &out)
		return out.String(), err
	}
	results := map[string]string{"empty": "", "small": "a result", "large": strings.Repeat("0123456789", 200_000)}
	for function, result := range results {
		must(t, writer.Put(t.Context(), function, key, strings.NewReader(result), int64(len(result))))
		if got, err := get(function); err != nil || got != result {
			t.Errorf("%s: got %d bytes and %v, want %d bytes", function, len(got), err, len(result))
		}
		if err := writer.Put(t.Context(), "truncated", key, strings.NewReader(result), int64(len(result))+1); err == nil {
			t.Errorf("%s: a truncated result was stored", function)
		}
	}
	for _, err := range []error{
		writer.Put(t.Context(), "f", key, nil, resultcache.MaxResult+1),
		writer.Put(t.Context(), "f", "../key", nil, 0),
		writer.Put(t.Context(), "", key, nil, 0),
	} {
		if !errors.Is(err, ErrInput) {
			t.Errorf("an invalid request returned %v, want ErrInput", err)
		}
	}

	if removed, err := reader.Clear(t.Context(), "large"); removed != 1 || err != nil {
		t.Errorf("clearing one function removed %d results: %v", removed, err)
	}
	if _, err := get("large"); !errors.Is(err, ErrNoKey) {
		t.Errorf("a cleared result returned %v, want ErrNoKey", err)
	}
	if pins, err := nodes[1].Pins(t.Context(), ""); len(pins) != 0 || err != nil {
		t.Errorf("the pins after clearing are %v: %v", pins, err)
	}
	if removed, err := reader.Clear(t.Context(), ""); removed != 2 || err != nil {
		t.Errorf("clearing everything removed %d results, want 2: %v", removed, err)
	}
}
