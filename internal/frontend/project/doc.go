// Package project decides what belongs to a project, which is a working directory as --project sends it.
//
// Files that Git ignores are often what a job needs. But every member can read what is sent, so only
// --project=all sends them.
//
// A [Selection] has the entries that are sent, and the reasons for leaving out the others. It comes from a
// [Listing], which reads each directory once for all that a submission needs to know. [Sanitize] also
// applies to files that are sent besides a project.
//
// The types in this package are not safe for concurrent use.
package project
