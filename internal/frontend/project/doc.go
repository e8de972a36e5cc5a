// Package project decides what belongs to a project, which is a working directory as --project sends it.
//
// A [Selection] has the entries that are sent, and the reasons for leaving out the others. [IsCredential] and
// [Sanitize] also apply to files that are sent besides a project.
//
// The types in this package are not safe for concurrent use.
package project
