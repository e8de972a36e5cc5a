// Package bundle moves files between the caller of "meshnode each" and its commands.
//
// [Rules.Layout] decides which files a command gets and returns, and under which paths. A command
// sees every relative path as it was typed. A [Bundle] stores the files that all commands
// share as a file set, and the others with their commands. [Packed.Destination] says where a returned
// file goes.
//
// The types in this package are not safe for concurrent use.
package bundle
