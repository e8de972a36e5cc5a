package project

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// IsSecretsFile reports whether a name is .env, or a variant such as .env.local that is not a template.
func IsSecretsFile(name string) bool {
	isTemplate := slices.Contains([]string{".example", ".sample", ".template", ".dist"}, path.Ext(name))
	return name == ".env" || strings.HasPrefix(name, ".env.") && !isTemplate
}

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
		case e.Info == nil, rules.gitIgnores(e), e.Name == BackupDir, IsEvidentCredential(filepath.Join(dir, e.Name), e.Info):
		case IsOwnerOnly(e.Info):
			private++
		default:
			public++
		}
	}
	if private != public {
		return private > public
	}
	info, err := os.Stat(dir)
	return err == nil && IsOwnerOnly(info)
}
