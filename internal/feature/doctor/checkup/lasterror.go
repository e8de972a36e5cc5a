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

// lastErrorFile records the error with which the node last exited, because the user may not have
// seen its output.
const lastErrorFile = "last-error.json"

// LastError is an error that stopped a node or prevented it from starting.
type LastError struct {
	At   time.Time `json:"at"`
	Text string    `json:"text"`
	Hint string    `json:"hint"` // the suggested fix
	// NoSandbox means that the node needed a sandbox, which the system did not allow.
	NoSandbox bool `json:"no_sandbox,omitempty"`
}

// SaveLastError records e in dir for later checks. It does nothing if dir does not exist.
func SaveLastError(dir string, e LastError) error {
	b, err := json.Marshal(e)
	if err != nil {
		return err
	}
	err = storage.ReplaceFile(filepath.Join(dir, lastErrorFile), b, false)
	if err != nil {
		err = errors.Join(err, ClearLastError(dir)) // an older error would be misleading
	}
	return ignoreMissing(err)
}

// ClearLastError removes the recorded error. It is called once a node has started.
func ClearLastError(dir string) error {
	return ignoreMissing(os.Remove(filepath.Join(dir, lastErrorFile)))
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// LoadLastError returns the recorded error, or nil if the file is missing or unreadable.
func LoadLastError(dir string) *LastError {
	b, err := os.ReadFile(filepath.Join(dir, lastErrorFile))
	if err != nil {
		return nil
	}
	var e LastError
	if json.Unmarshal(b, &e) != nil || e.Text == "" {
		return nil
	}
	return &e
}
