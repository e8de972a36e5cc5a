package input

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWarnWindowsText(t *testing.T) {
	for _, c := range []struct {
		content   string
		bom, crlf bool
	}{
		{"", false, false},
		{"1,a\n2,b\n", false, false},
		{"\xef\xbb\xbf1,a\n", true, false},
		{"1,a\r\n2,b\r\n", false, true},
		{"\xef\xbb\xbf1,a\r\n", true, true},
	} {
		path := filepath.Join(t.TempDir(), "table")
		if err := os.WriteFile(path, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		WarnWindowsText(&out, []string{Stdin, filepath.Dir(path), path})
		if strings.Contains(out.String(), "byte-order mark") != c.bom || strings.Contains(out.String(), "CRLF") != c.crlf {
			t.Errorf("%q: got warnings %q", c.content, out.String())
		}
	}
}
