package project

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
)

// IsEnvironment reports whether a directory is a virtual environment or one of conda.
func IsEnvironment(dir string) bool {
	return slices.ContainsFunc([]string{"pyvenv.cfg", "conda-meta"}, func(mark string) bool {
		_, err := os.Lstat(dir + string(filepath.Separator) + mark)
		return err == nil
	})
}

// hasStrictUmask reports whether only the owner can read most of the entries of dir that Git does not ignore.
// Credentials do not count, and the directory itself breaks a tie.
func hasStrictUmask(dir string, entries []Entry, rules ignoreRules) bool {
	var private, public int
	for _, e := range entries {
		switch {
		case e.Info == nil, rules.gitIgnores(e), e.Name == BackupDir, credfile.IsEvident(filepath.Join(dir, e.Name), e.Info):
		case credfile.IsOwnerOnly(e.Info):
			private++
		default:
			public++
		}
	}
	if private != public {
		return private > public
	}
	info, err := os.Stat(dir)
	return err == nil && credfile.IsOwnerOnly(info)
}

func isNodeDir(dir string) bool {
	return datadir.IsKey(filepath.Join(dir, datadir.Name, datadir.IdentityFile))
}

// NeverSent returns a function that reports whether a project in the working directory omits a local entry
// in either mode. It is true only for the outermost such entries.
func NeverSent() (omits func(local string) bool, err error) {
	dir := Physical(".")
	if HoldsHome(dir) {
		return func(string) bool { return false }, nil
	}
	s, err := new(Listing).Select(dir, true, nil)
	if err != nil {
		return nil, err
	}
	return func(local string) bool { return s.Reasons[FromDir(dir, local)] != "" }, nil
}
