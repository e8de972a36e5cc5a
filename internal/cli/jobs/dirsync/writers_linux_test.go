package dirsync

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOpenFileIsNotReplaced(t *testing.T) {
	own, other := t.TempDir(), t.TempDir()
	log, err := os.Create(filepath.Join(own, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	base := exchange(t, own, other, nil, (*Pair).Push).Base
	shell(t, other, "echo 1 >>log")
	exchange(t, own, other, base, func(p *Pair) error {
		if p.Pull() == nil {
			t.Error("the file was replaced, so its writer would write to none")
		}
		return nil
	})
}
