package secret

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestGuardFindsASecretInAnyWrites(t *testing.T) {
	secrets := []protocol.Secret{{Name: "SHORT", Value: "before"}, {Name: "TOKEN", Value: "made-up-value\n"}}
	for text, leaks := range map[string]bool{"long before that, made-up-value, after": true, "long before that, made-up-valve": false} {
		for size := 1; size <= len(text); size++ {
			var passed strings.Builder
			var err error
			w := Guard(&passed, secrets)
			for part := range slices.Chunk([]byte(text), size) {
				_, err = w.Write(part)
			}
			leak, _ := errors.AsType[*LeakError](err)
			isStopped := leak != nil && leak.Name == "TOKEN" && !strings.Contains(passed.String(), "made-up-value")
			if isStopped != leaks || !leaks && passed.String() != text {
				t.Errorf("%q in writes of %d: passed on %q, %v", text, size, passed.String(), err)
			}
		}
	}
}
