// Package jobfile reads job files: YAML that describes a job by its stages, for
// meshnode run. What such a file may say is written down in docs/reference/jobfile.md.
//
// Enter it through [Parse], which makes a node.JobSpec of a file's text, or says
// everything that is wrong with it, each with its place (see [Mistakes]). Nothing
// is stored or sent; of the disk it only learns which files there are (see [Disk]).
//
// A stage of a file becomes one stage of the job or several, as package flow lays
// out what takes more than one. The last of them has the name that the file gives,
// and the others' names begin with it. A stage that only one other reads, and that
// one by a shuffle, writes the shuffle itself.
//
// Nothing here starts a goroutine; functions may be called from any.
package jobfile
