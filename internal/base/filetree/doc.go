// Package filetree lists, compares and updates trees of local files.
//
// [Scan] lists a tree, [Diff] compares two listings, and [Apply] makes such changes in a directory. None of
// them follows a symbolic link that it finds in the tree.
//
// A [Stamp] identifies one version of a file without reading it. It is the only rule by which meshnode
// decides that a local file is unchanged. If two stamps differ only in their change times, the content
// decides; see [Stamp.Resembles] and [Sum].
package filetree
