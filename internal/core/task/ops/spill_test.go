package ops

import (
	"errors"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// A value that fits in a line may be too long once it is framed as a pair.
func TestSpillBufferRejectsLongValue(t *testing.T) {
	b := &spillBuffer{budget: 2 * record.Max}
	if err := b.add(make([]byte, record.Max-2)); err != nil {
		t.Fatal(err)
	}
	err := b.each(func([]byte) error { return errors.New("got a value") })
	if !errors.Is(err, record.ErrTooLong) {
		t.Errorf("got %v, want %v", err, record.ErrTooLong)
	}
}
