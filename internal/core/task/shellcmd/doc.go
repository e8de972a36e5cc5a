// Package shellcmd defines the encoding of shell commands and their results. A [Command] is a
// command with its files and input, and a report holds its output, returned files and exit status.
// A failed command produces an ordinary report, so a task that runs commands fails only because of
// the mesh.
//
// A task reads a sequence of commands and prints a sequence of reports. [Append] and [Read] handle
// commands, and [ReportWriter] and [ReadReport] handle reports.
//
// Nothing is safe for concurrent use, except a [Transcript] and a ReportWriter's Stdout and Stderr.
package shellcmd
