package shellcmd

import (
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/meshnode/meshnode/protocol"
)

// Fingerprinter is a writer that takes reports, and hashes their standard output and their files. Timings, standard
// error and the attributes of files do not count, and neither does the division into parts.
type Fingerprinter struct {
	scanner
	stdout, files xxhash.Digest
	isMalformed   bool
}

// NewFingerprinter returns a Fingerprinter that has read nothing.
func NewFingerprinter() *Fingerprinter {
	f := &Fingerprinter{}
	f.stdout.Reset()
	f.files.Reset()
	f.each = f.add
	return f
}

// Write never fails. The reader of a malformed report says what is wrong with it.
func (f *Fingerprinter) Write(p []byte) (int, error) {
	if !f.isMalformed {
		_, err := f.scanner.Write(p)
		f.isMalformed = err != nil
	}
	return len(p), nil
}

func (f *Fingerprinter) add(kind byte, content []byte) (err error) {
	switch kind {
	case partStdout:
		_, err = f.stdout.Write(content)
	case partData:
		_, err = f.files.Write(content)
	case partFile:
		var file File
		if err := protocol.Decode(content, &file); err != nil {
			return err
		}
		file = file.narrowed()
		_, err = fmt.Fprintf(&f.files, "%q %q %d %t %t %t\n", file.Name, file.Link, file.Size, file.Exec, file.Folder, file.Removed)
	}
	return err
}

// Sum returns the fingerprint of the reports, or zero if they are malformed.
func (f *Fingerprinter) Sum() protocol.Fingerprint {
	if f.isMalformed || len(f.buf) > 0 {
		return 0
	}
	return protocol.Fingerprint(xxhash.Sum64(f.files.Sum(f.stdout.Sum(nil))))
}
