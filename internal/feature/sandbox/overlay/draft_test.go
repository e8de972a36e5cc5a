package overlay

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestWithHomeChangesOneLine(t *testing.T) {
	line := func(home string) string { return fmt.Sprintf("user:x:%d:0::%s:/bin/sh\n", os.Geteuid(), home) }
	got := string(WithHome([]byte(line("/a")+line("/b")), "other", "/new"))
	if want := line("/new") + line("/b"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDraftRefusesLongPaths(t *testing.T) {
	deep := strings.Repeat("/a", maxPath/2+1)
	image := t.TempDir()
	if err := NewDraft(image).MakeDir(deep); !errors.Is(err, syscall.ENAMETOOLONG) {
		t.Errorf("got %v, want %v", err, syscall.ENAMETOOLONG)
	}
}
