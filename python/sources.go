// Package python embeds the sources of the Python package, so that the meshnode command can prepare
// Python environments on machines where the package is not installed.
//
// Its only name is [Sources], which is safe for concurrent use:
//
//	source, err := python.Sources.ReadFile("meshnode/pool.py")
package python

import "embed"

// Sources holds the directory meshnode, except for what only Python programs use. The patterns name
// files, because embedding a directory omits names that start with an underscore.
//
//go:embed meshnode/*.py meshnode/fsspec/*.py meshnode/spark/*.py
//go:embed meshnode/_caller/*.py meshnode/_client/*.py meshnode/_files/*.py
//go:embed meshnode/_jobs/*.py meshnode/_packages/*.py meshnode/_pickling/*.py meshnode/_sql/*.py
//go:embed meshnode/_sync/*.py meshnode/_system/*.py meshnode/_wire/*.py meshnode/_worker/*.py
var Sources embed.FS

// BytecodeCache is the module that keeps what Python compiles outside of a node's environments.
//
//go:embed meshnode/_worker/bytecode_cache.py
var BytecodeCache string
