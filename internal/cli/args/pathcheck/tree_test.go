package pathcheck

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
)

func TestSimplify(t *testing.T) {
	// The local API keeps an error's text, but only the sentinel of its cause.
	remote := func(text string, sentinel error) error {
		return cause.Reword(&fs.PathError{Op: "put", Path: "/a", Err: sentinel}, text)
	}
	for want, err := range map[string]error{
		"/a: no such file or folder": remote("put /a: file does not exist", fs.ErrNotExist),
		"/a: bad input: the reason":  remote("put /a: bad input: the reason", api.ErrInput),
		"a text without the path":    remote("a text without the path", api.ErrInput),
	} {
		once := Simplify(err)
		if twice := Simplify(once); once.Error() != want || twice.Error() != want || !errors.Is(twice, err) {
			t.Errorf("got %q and then %q, want %q", once, twice, want)
		}
	}
}
