// Package parallel implements the command language of GNU parallel: input sources, replacement
// strings, blocks of standard input, job logs and halt conditions. It runs nothing.
//
// [Input.Read] reads the arguments, [Batch.Jobs] assigns them to jobs, and [ParseCommand] builds
// each job's command line. The result is the command that GNU parallel builds, or an error that
// names the unsupported feature. [Cutter] splits a stream into blocks, and [OpenLog] opens a job
// log. Package bundle packs the files that the commands need.
//
// The types in this package are not safe for concurrent use.
package parallel
