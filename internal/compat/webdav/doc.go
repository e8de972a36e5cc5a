// Package webdav serves the shared tree as WebDAV (RFC 4918, class 2) to programs on this machine:
// the file managers of macOS, Windows and GNOME, office programs, rclone and curl.
//
// Use [Listen] and [Serve], or [New] for the handler alone. There is no authentication, so the
// server listens on loopback only and refuses cross-origin requests. Every local user can reach it.
//
// An upload replaces a file atomically, and an interrupted upload changes nothing. A failure to
// reach the tree is reported as 503, never as a missing file or an empty directory.
//
// WebDAV has no symbolic links, so the server hides them and refuses to replace them. Moving or
// removing a directory includes its links; copying a directory does not.
//
// The package implements the methods itself because golang.org/x/net/webdav sends 207 before it
// lists a directory, ignores entity tags, has no shared locks, and rejects a MOVE unless the client
// has locked both ends or neither.
//
// The handler is safe for concurrent use.
package webdav
