package api

// Version is the version of meshnode. The command, the nodes of a mesh and the Python package all
// report it, and a release is tagged "v" followed by it.
const Version = "0.7.0"
