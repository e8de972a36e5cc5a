package input

import (
	"bytes"
	"fmt"
	"io"
	"os"
)

// WarnWindowsText warns about local files that begin with a UTF-8 byte-order mark or whose first
// line ends with CRLF. A join compares those bytes as part of the first or last field, so keys that
// look equal do not match.
func WarnWindowsText(w io.Writer, inputs []string) {
	for _, in := range inputs {
		head := readHead(in, 64<<10)
		if bytes.HasPrefix(head, []byte("\xef\xbb\xbf")) {
			fmt.Fprintf(w, "warning: %q begins with a byte-order mark, which is part of its first field; dos2unix removes it\n", in)
		}
		if line, _, found := bytes.Cut(head, []byte("\n")); found && bytes.HasSuffix(line, []byte("\r")) {
			fmt.Fprintf(w, "warning: %q has CRLF line ends, and the CR is part of each line's last field; dos2unix removes it\n", in)
		}
	}
}

// readHead returns the first n bytes of a regular file. It returns nil for any other input, which reading
// might consume.
func readHead(path string, n int64) []byte {
	if info, err := os.Stat(path); path == Stdin || err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil // the import reports unreadable files
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, n))
	return head
}
