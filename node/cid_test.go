package node

import (
	"context"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// TestUnparsedCIDIsRejected passes the text form of a CID to every method that takes a CID. Each error
// must point to ParseCID.
func TestUnparsedCIDIsRejected(t *testing.T) {
	n := startNode(t, nil, Config{})
	text := protocol.CID(protocol.NewCID(protocol.CodecRaw, []byte("x")).String())
	of := reflect.TypeFor[protocol.CID]()
	called := 0
	for i := range reflect.TypeOf(n).NumMethod() {
		method, value := reflect.TypeOf(n).Method(i), reflect.ValueOf(n).Method(i)
		kind := value.Type()
		takes := false
		args := make([]reflect.Value, kind.NumIn())
		for k := range args {
			switch in := kind.In(k); in {
			case of:
				args[k], takes = reflect.ValueOf(text), true
			case reflect.TypeFor[context.Context]():
				args[k] = reflect.ValueOf(t.Context())
			case reflect.TypeFor[io.Writer]():
				args[k] = reflect.ValueOf(io.Discard)
			default:
				args[k] = reflect.Zero(in)
			}
		}
		if !takes || kind.IsVariadic() {
			continue
		}
		called++
		out := value.Call(args)
		err, fails := out[len(out)-1].Interface().(error)
		if last := kind.Out(kind.NumOut() - 1); last == reflect.TypeFor[error]() &&
			(!fails || !errors.Is(err, ErrInput) || !strings.Contains(err.Error(), "ParseCID")) {
			t.Errorf("%s: %v", method.Name, err)
		}
	}
	if called < 20 {
		t.Errorf("only %d methods were called", called)
	}
}
