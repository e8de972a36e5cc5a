// Package hadoop converts Hadoop Streaming command lines to jobs, so that existing scripts run
// unchanged.
//
// [Parse] parses the arguments, and [Request.Job] builds the job. [Options] and [Properties]
// provide the help text. The reference is Hadoop 3
// (https://hadoop.apache.org/docs/stable/hadoop-streaming/HadoopStreaming.html) and, where its
// documentation is silent, its source code. The differences are listed in
// docs/reference/programs.md.
//
// The package starts no goroutines. It inspects the files that the command line names, and only
// [Request.CheckTree] contacts a node. A Request must be used by one goroutine at a time.
package hadoop
