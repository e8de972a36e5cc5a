package route

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// TestPathErrorKeepsItsReason checks the part of an error that commands print after the path.
func TestPathErrorKeepsItsReason(t *testing.T) {
	for _, reason := range []error{
		fmt.Errorf("%w (offline: desk)", api.ErrUnreachable),
		fmt.Errorf("content %w for /d/far", api.ErrNotFound),
		fs.ErrNotExist,
	} {
		body, _ := EncodeError(t.Context(), fmt.Errorf("context: %w", &fs.PathError{Op: "get", Path: "/d", Err: reason}))
		got, ok := errors.AsType[*fs.PathError](body.Decode())
		sentinel := reason
		if wrapped := errors.Unwrap(reason); wrapped != nil {
			sentinel = wrapped
		}
		if !ok || got.Err.Error() != reason.Error() || !errors.Is(got, sentinel) {
			t.Errorf("%q arrives as %v", reason, got)
		}
	}
}

// TestErrorsKeepTheirIdentity sends each kind and each cause, alone and refining one another.
func TestErrorsKeepTheirIdentity(t *testing.T) {
	none := errorKind{sentinel: errors.New("plain")}
	for _, kind := range append(slices.Clone(errorKinds), none) {
		for _, why := range append(slices.Clone(errorCauses), none) {
			sent := fmt.Errorf("kv get wasm: %w: %w", kind.sentinel, why.sentinel)
			body, _ := EncodeError(t.Context(), sent)
			if want := cmp.Or(kind.code, why.code, "internal"); body.Code != want || body.Cause != why.code {
				t.Errorf("%q has the code %q and the cause %q, want %q and %q", sent, body.Code, body.Cause, want, why.code)
			}
			got := body.Decode()
			for _, other := range slices.Concat(errorKinds, errorCauses) {
				want := other.code == kind.code || other.code == why.code
				if errors.Is(got, other.sentinel) != want || got.Error() != sent.Error() {
					t.Errorf("%q arrives as %q, want Is(%s) = %t", sent, got, other.code, want)
				}
			}
		}
	}
}

func TestErrorKeepsWhatNodesLack(t *testing.T) {
	lacks := []protocol.Lack{protocol.LackGPU, protocol.LackLabel}
	body, _ := EncodeError(t.Context(), protocol.WithLacks(api.ErrNoCapableNode, lacks...))
	if got := body.Decode(); !errors.Is(got, api.ErrNoCapableNode) || !slices.Equal(protocol.LacksOf(got), lacks) {
		t.Errorf("%q arrives with %q, want %q", got, protocol.LacksOf(got), lacks)
	}
}
