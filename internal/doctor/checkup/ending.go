package checkup

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/meshnode/meshnode/storage"
)

// endingFile keeps in a node's folder why its last process ended, if that was an error:
// whoever starts it may not see what it prints.
const endingFile = "last-error.json"

// Ending is an error with which a node has ended, or did not start at all.
type Ending struct {
	At   time.Time `json:"at"`
	Text string    `json:"text"`
	Hint string    `json:"hint"` // what to do about it
}

// NoteEnding keeps it for doctor, where there is such a folder.
func NoteEnding(dir string, e Ending) error {
	b, err := json.Marshal(e)
	if err != nil {
		return err
	}
	err = storage.ReplaceFile(filepath.Join(dir, endingFile), b, false)
	if err != nil {
		err = errors.Join(err, ForgetEnding(dir)) // an older one is not why it ended
	}
	return ignoreMissing(err)
}

// ForgetEnding is for a node that is up.
func ForgetEnding(dir string) error {
	return ignoreMissing(os.Remove(filepath.Join(dir, endingFile)))
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// lastEnding is what was noted last; nil when that is nothing, or cannot be read.
func lastEnding(dir string) *Ending {
	b, err := os.ReadFile(filepath.Join(dir, endingFile))
	if err != nil {
		return nil
	}
	var e Ending
	if json.Unmarshal(b, &e) != nil || e.Text == "" {
		return nil
	}
	return &e
}
