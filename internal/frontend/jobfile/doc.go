// Package jobfile parses the YAML job files of meshnode run. The format is described in
// docs/reference/jobfile.md.
//
// [Parse] converts a file to a node.JobSpec, or reports all errors with their positions (see
// [Mistakes]). It stores and sends nothing. It checks which files exist (see [Disk]), and reads the
// header or footer of an input that the job uses as a table.
//
// Each stage of a file becomes one or more stages of the job, built by package flow. The last has
// the declared name, and the names of the others begin with it. If a stage's only reader needs a
// shuffle, the stage writes that shuffle itself.
//
// The package starts no goroutines, and its functions are safe for concurrent use.
package jobfile
