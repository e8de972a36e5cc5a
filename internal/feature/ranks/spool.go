package ranks

import (
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/core/task/shuffle"
)

// spool keeps bytes in a scratch file, which it creates when it gets the first.
type spool struct {
	dir  string
	file *os.File
	size int64
}

func (s *spool) Write(p []byte) (n int, err error) {
	if s.file == nil {
		if s.file, err = shuffle.Scratch(s.dir); err != nil {
			return 0, err
		}
	}
	n, err = s.file.Write(p)
	s.size += int64(n)
	return n, err
}

func (s *spool) section(offset, size int64) io.Reader {
	return io.NewSectionReader(s.file, offset, size)
}

func (s *spool) close() {
	s.file.Close() // it is unlinked, and may be nil
}
