// Package bundle moves files between the caller of "meshnode each" and its commands.
//
// [Rules.Layout] decides which files a command gets and returns, and under which paths. A command
// sees every relative path as it was typed. A [Bundle] adds those files to the job's file set,
// and [Receive] writes a returned file.
//
// The types in this package are not safe for concurrent use.
package bundle
