package socket

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/frontend/receive"
)

// A Python program that uses the socket needs an executable to write the files that its tasks return. Where the
// meshnode command is not installed, it starts this one, whose main function must then not run.
func init() { receive.ServeIfAsked() }

// offerExecutable names this executable in a node's directory, as the meshnode command does for its nodes.
func offerExecutable(dir string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	text, err := json.Marshal(map[string]string{"program": program})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "process.json"), text, 0o600)
}
