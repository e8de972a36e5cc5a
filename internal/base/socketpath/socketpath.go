// Package socketpath lets a Unix socket have a longer path than the kernel accepts. It has no state, and is
// safe for concurrent use.
package socketpath

// maxLength is the longest socket path that all systems accept: 104 bytes including the final
// NUL. Linux accepts 108.
const maxLength = 103
