package shared

import (
	"errors"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestCacheKeepsTheLatestValues(t *testing.T) {
	var c Cache
	var loads []string
	get := func(root string, size int64, err error) {
		t.Helper()
		got, gotErr := Get(t.Context(), &c, protocol.CID(root), func() (string, int64, error) {
			loads = append(loads, root)
			return root, size, err
		})
		if got != root || gotErr != err {
			t.Errorf("got %q, %v for %q", got, gotErr, root)
		}
	}

	get("a", 0, errors.New("offline"))
	for _, root := range []string{"a", "b", "a", "c", "a", "b"} { // two fit
		get(root, maxBytes/3, nil)
	}
	get("huge", 2*maxBytes, nil)
	get("huge", 2*maxBytes, nil)
	if want := []string{"a", "a", "b", "c", "b", "huge"}; !slices.Equal(loads, want) {
		t.Errorf("it has loaded %v, want %v", loads, want)
	}
}
