// Package streaming makes jobs of command lines of Hadoop Streaming, so that its
// scripts run unchanged.
//
// Enter it through [Parse], which reads the arguments, and [Request.Job], which
// describes the job. [Options] explains the options for people. The reference is
// Hadoop 3 (https://hadoop.apache.org/docs/stable/hadoop-streaming/HadoopStreaming.html)
// and, where that is silent, its source. What differs is said in [Differences].
//
// Nothing here talks to a node or starts anything; Request.Job looks at the files
// that the command line names. All of it belongs to one goroutine.
package streaming
