package bundle

import "github.com/meshnode/meshnode/internal/frontend/project"

// The receiver of returned files shares these rules with the sender.

// BackupDir is project.BackupDir.
const BackupDir = project.BackupDir

// IsEnvironment is project.IsEnvironment.
func IsEnvironment(dir string) bool { return project.IsEnvironment(dir) }

// IsSecretsFile is project.IsSecretsFile.
func IsSecretsFile(name string) bool { return project.IsSecretsFile(name) }
