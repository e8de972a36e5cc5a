package api

import (
	"errors"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestCheckLabel(t *testing.T) {
	for _, good := range []string{"gpu", "gpu=", "gpu=a100", "zone/rack.1=A-7", "a=b=c"} {
		if err := CheckLabel(good); err != nil {
			t.Errorf("%q: %v", good, err)
		}
	}
	for _, bad := range []string{"", "=a", "a b", "a=b c", "a,b", "a=b,c", "é", "a=\x1b", "-a", strings.Repeat("a", protocol.MaxName+1)} {
		if err := CheckLabel(bad); !errors.Is(err, ErrInput) {
			t.Errorf("%q: got %v", bad, err)
		}
	}
}
