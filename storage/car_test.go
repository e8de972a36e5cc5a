package storage

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

func TestReadCARIntoStore(t *testing.T) {
	m := newMemory()
	c := m.add(t, []byte("x"))
	var file bytes.Buffer
	ok(t, WriteCAR(t.Context(), &file, m, c))
	s := open(t, t.TempDir())
	if _, err := ReadCAR(t.Context(), s, strings.NewReader(strings.TrimSuffix(file.String(), "x")+"y"), nil); !errors.Is(err, ErrMismatch) {
		t.Errorf("got %v", err)
	}
	isNew, err := s.PutNew(t.Context(), c, []byte("x"))
	ok(t, err)
	equal(t, "new", isNew, true)
	isNew, err = s.PutNew(t.Context(), c, []byte("x"))
	ok(t, err)
	equal(t, "new again", isNew, false)
	roots, err := ReadCAR(t.Context(), s, &file, nil)
	ok(t, err)
	equal(t, "root", roots[0], c)
	if _, err := ReadCAR(t.Context(), s, strings.NewReader("text"), nil); !errors.Is(err, ErrCAR) {
		t.Errorf("got %v, want ErrCAR", err)
	}
}
