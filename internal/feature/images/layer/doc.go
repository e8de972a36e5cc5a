// Package layer unpacks one layer of a container image into a directory, without trusting it.
//
// No name from the archive reaches the disk. Each file, symbolic link and named pipe is stored under
// a number, with its mode and time, and an index lists the archive's entries in order:
//
//	objects/NUMBER
//	index
//
// Package flatten builds an image's tree from those. Owners and extended attributes are dropped, as are
// the setuid and setgid bits of files. A device becomes an empty file.
//
// A Budget is safe for concurrent use, and so are calls for different directories.
package layer
