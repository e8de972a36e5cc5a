// Package python embeds the sources of the Python package, so that the meshnode command can prepare
// Python environments on machines where the package is not installed. It is safe for concurrent use.
package python

import "embed"

// Sources holds the directory meshnode.
//
//go:embed meshnode/*.py meshnode/dask/*.py meshnode/jobs/*.py
var Sources embed.FS
