// Package webdav serves the shared tree of a mesh as WebDAV (RFC 4918, class 2), to
// programs of this machine: the file managers of macOS, Windows and GNOME connect to it,
// rclone and curl talk to it.
//
// Enter it through [Listen] and [Serve], or [New] for the handler alone. There are no
// passwords, so it is served on loopback addresses only, and neither to pages of websites nor
// under their names; but whoever is logged in on this machine reaches it.
//
// A file that is put is in the tree when its answer is sent, and replaces what was there at
// once: who reads meanwhile sees what was there. One that breaks off changes nothing.
//
// WebDAV has no symbolic links: those of the tree are not shown, and nothing is put in the
// place of one. A folder that is moved or removed takes its links along; one that is copied
// leaves them.
//
// The handler may be called from any goroutine.
package webdav
