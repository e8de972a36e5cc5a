package api

import "github.com/meshnode/meshnode/protocol"

// CachedFiles asks a node for a local directory with the files of some file sets, such as a Python package.
type CachedFiles struct {
	// Key, which the caller chooses, must determine the files. A request without sets finds them by it.
	Key string `json:"key"`
	// Name and Version describe the files in the output of meshnode env ls.
	Name    string         `json:"name,omitempty"`
	Version string         `json:"version,omitempty"`
	Sets    []protocol.CID `json:"sets,omitempty"`
	// Relocate means that the sets are an interpreter or a conda environment, whose path is to be rewritten.
	Relocate bool `json:"relocate,omitempty"`
}
