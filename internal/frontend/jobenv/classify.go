package jobenv

import (
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Kind says whether a variable travels without being named.
type Kind string

// The kinds of variables. Only Ordinary ones travel.
const (
	Ordinary   Kind = "ordinary"
	OfMachine  Kind = "machine"
	Credential Kind = "credential" // even if it also describes a machine
)

// Class is the filter's verdict on one variable.
type Class struct {
	Kind     Kind `json:"kind"`
	Sealable bool `json:"sealable"` // a job's SealedEnv can hold it
}

// Classify applies the filter of Export.ProjectAll to NAME=VALUE, for workers that have no copy of the project.
// For them, a search path such as PYTHONPATH always describes a machine.
func Classify(pair string) Class {
	name, value, _ := strings.Cut(pair, "=")
	class := Class{Kind: Ordinary, Sealable: protocol.CheckSealedEnv([]string{pair}) == nil}
	switch {
	case mayHoldCredential(name, value):
		class.Kind = Credential
	case describesMachine(name), pair == "LC_CTYPE=UTF-8": // only macOS has a locale of that name
		class.Kind = OfMachine
	}
	return class
}
