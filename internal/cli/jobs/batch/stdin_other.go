//go:build !linux

package batch

// countUnread is the request FIONREAD of ioctl(2), as macOS and the BSDs number it.
const countUnread = 0x4004667f
