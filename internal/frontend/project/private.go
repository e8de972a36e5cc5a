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
func hasStrictUmask(dir string, rules ignoreRules) bool {
	var private, public int
	entries, _ := os.ReadDir(dir) // the scan reports the error
	for _, d := range entries {
		switch info, err := os.Stat(filepath.Join(dir, d.Name())); {
		case err != nil, rules.gitIgnores(d), d.Name() == BackupDir, IsEvidentCredential(filepath.Join(dir, d.Name()), info):
		case IsOwnerOnly(info):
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
