package shellcmd

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestFingerprintCoversOnlyOutputAndFiles(t *testing.T) {
	sum := func(stdout []string, stderr, name, content string, took time.Duration) protocol.Fingerprint {
		f := NewFingerprinter()
		w := NewReportWriter(f)
		for _, part := range stdout {
			_, _ = io.WriteString(w.Stdout(), part)
			_, _ = io.WriteString(w.Stderr(), stderr)
		}
		_ = w.File(File{Name: name, Size: int64(len(content))}, strings.NewReader(content))
		if err := w.End(&Outcome{Duration: took}); err != nil {
			t.Fatal(err)
		}
		return f.Sum()
	}

	base := sum([]string{"one two"}, "", "model", "weights", time.Second)
	if same := sum([]string{"one", " two"}, "noise", "model", "weights", time.Hour); same != base || base == 0 {
		t.Errorf("the same output has the fingerprints %x and %x", base, same)
	}
	for what, other := range map[string]protocol.Fingerprint{
		"output":  sum([]string{"one too"}, "", "model", "weights", time.Second),
		"name":    sum([]string{"one two"}, "", "other", "weights", time.Second),
		"content": sum([]string{"one two"}, "", "model", "heights", time.Second),
	} {
		if other == base {
			t.Errorf("another %s has the same fingerprint", what)
		}
	}
}
