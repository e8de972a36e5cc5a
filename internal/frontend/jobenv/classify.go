package jobenv

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/secret"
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
	// Setting means that the variable is Ordinary, and so evidently harmless that Python sends it unasked.
	Setting bool `json:"setting"`
	// CredentialInCode is the verdict if the name is that of a module's attribute; see secret.IsCredentialInCode.
	CredentialInCode bool `json:"credential_in_code"`
}

// Classify applies the filter of Export.ProjectAll to NAME=VALUE, for workers that have no copy of the project.
// For them, a search path such as PYTHONPATH always describes a machine.
func Classify(pair string) Class {
	name, value, _ := strings.Cut(pair, "=")
	class := Class{Kind: Ordinary, Sealable: protocol.CheckSealedEnv([]string{pair}) == nil}
	class.CredentialInCode = secret.IsCredentialInCode(pair)
	switch {
	case mayHoldCredential(name, value):
		class.Kind = Credential
	case describesMachine(name), pair == "LC_CTYPE=UTF-8": // only macOS has a locale of that name
		class.Kind = OfMachine
	default:
		class.Setting = isSetting(name, value)
	}
	return class
}

var (
	// plainValue matches booleans, and numbers that are too short for a key.
	plainValue = regexp.MustCompile(`(?i)^(true|false|yes|no|on|off|[-+]?(\d{1,12}(\.\d*)?|\.\d+)(e[-+]?\d+)?)$`)
	// librarySetting matches what compiled libraries and interpreters read without Python's help.
	librarySetting = anyOf(`LANG LC_* TZ PYTHON(HASHSEED|WARNINGS|IOENCODING) MALLOC_* (OMP|GOMP|KMP|MKL|OPENBLAS|BLIS|NUMBA|NPY)_* (CUDA|CUBLAS|CUDNN|NCCL|NVIDIA)_*
		TF_(CPP|ENABLE|FORCE|GPU|XLA|DETERMINISTIC|CUDNN|USE)_* (XLA|JAX|TORCH|PYTORCH|KERAS|POLARS|RAYON|ARROW|HDF5|GDAL|PROJ|R|JULIA)_* AWS_(DEFAULT_)?REGION`)
)

// isSetting reports whether an ordinary variable is a number, a boolean, a path or a library's setting.
func isSetting(name, value string) bool {
	isHarmless := plainValue.MatchString(value) || librarySetting.MatchString(name) || isPath(value)
	return isHarmless && !secret.SuggestsCredential(name)
}

// isPath reports whether a value names an entry of a local directory. A key in base64 may have slashes too.
func isPath(value string) bool {
	if !strings.Contains(value, "/") {
		return false
	}
	name := filepath.Clean(value)
	if dir := filepath.Dir(name); dir != "/" && dir != "." {
		name = dir
	}
	_, err := os.Stat(name)
	return err == nil
}
