package extent

import (
	"io"
	"sync"
)

// pages are reused, because a merge reads many short sections.
var pages = sync.Pool{New: func() any { return new([pageSize]byte) }}

// Section returns a reader of length bytes of the block from offset, which must be inside it. The
// reader holds one page in memory, from its first read to its last. It fails as Ref.Read does.
func (r Ref) Section(offset, length int) io.Reader {
	return &section{ref: r, next: offset, end: offset + length}
}

type section struct {
	ref       Ref
	next, end int // the part of the block that has not been loaded
	page      *[pageSize]byte
	rest      []byte // the unread part of page
}

func (s *section) Read(p []byte) (int, error) {
	if len(s.rest) == 0 {
		if err := s.load(); err != nil {
			return 0, err
		}
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

func (s *section) load() error {
	if s.next == s.end {
		if s.page != nil {
			pages.Put(s.page)
		}
		s.page, s.rest = nil, nil
		return io.EOF
	}
	if s.page == nil {
		s.page = pages.Get().(*[pageSize]byte)
	}
	start := s.next - s.next%pageSize
	data := s.page[:min(pageSize, s.ref.Size-start)]
	if err := s.ref.report(s.ref.readPages(s.ref.File.File, data, start)); err != nil {
		return err
	}
	s.rest = data[s.next-start : min(len(data), s.end-start)]
	s.next += len(s.rest)
	return nil
}
