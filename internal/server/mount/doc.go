// Package mount shows the shared tree of a mesh as a folder of this machine, through the
// FUSE of Linux: any program reads and writes its files.
//
// Enter it through [Run], which mounts and serves until its context ends or somebody
// unmounts the folder. It is to have a process of its own: when that ends, however it ends, the
// kernel lets go whoever waits for a file, so neither a node nor its users can be held up
// by it for good.
//
// What is there: files, folders, symbolic links, modes and times of modification. Files
// belong to the user who mounts, and to nobody else: chown is accepted and changes nothing, so
// that cp -a and rsync -a are quiet. Hard links, extended attributes and devices are
// refused.
package mount
