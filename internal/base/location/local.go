package location

import (
	"errors"
	"io/fs"
	"os"

	"github.com/meshnode/meshnode/internal/base/cause"
)

// CheckExists returns an error with a hint if a local path is missing.
func CheckExists(path string) error {
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return cause.WithHint(cause.Reword(err, path+": no such file or folder"), "relative paths start at the current directory")
	}
	return err
}

// CheckFile returns an error unless a local path exists and is not a directory.
func CheckFile(path string) error {
	if err := CheckExists(path); err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		return cause.WithHint(errors.New(path+" is a folder, not a file"), "name a file in it")
	}
	return err
}
