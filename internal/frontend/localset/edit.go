package localset

import (
	"bytes"
	"io"
)

// Edit changes the first Size bytes of a file on its way, if it has that many.
type Edit struct {
	Key   string // tells different edits of one file apart
	Size  int
	Apply func(head []byte)
}

func (e *Edit) key() string {
	if e == nil {
		return ""
	}
	return e.Key
}

// reader returns the edited content of r.
func (e *Edit) reader(r io.Reader) (io.Reader, error) {
	if e == nil {
		return r, nil
	}
	head, err := fill(make([]byte, e.Size), r)
	if err != nil && err != io.EOF { // readers do not wrap it
		return nil, err
	}
	if len(head) == e.Size {
		e.Apply(head)
	}
	return io.MultiReader(bytes.NewReader(head), r), nil
}
