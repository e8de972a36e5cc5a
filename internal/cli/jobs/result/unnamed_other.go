//go:build !linux

package result

// createUnnamed falls back to a named file, because only Linux can name a file later.
var createUnnamed createFunc = createNamed
