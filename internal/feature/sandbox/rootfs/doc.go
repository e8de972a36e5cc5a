// Package rootfs builds the root directory of a command out of mounts.
//
// A View shows chosen paths of the machine, or an image, which a [Root] describes. A Grafter then adds the places
// of a [Layout]: the command's own files, at the paths that its submitter has. Both need Linux, and a mount
// namespace in which the caller may mount. Package sandbox provides that, and decides what is shown.
//
// Concurrency: one goroutine builds a View. After that, any may enter it and look up its paths.
package rootfs
